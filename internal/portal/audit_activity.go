package portal

import (
	"context"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

const (
	activityDays    = 30
	activityChanges = 8
	activityScan    = 10_000 // records: fewer than a search looks at, because the first page is opened often
	day             = 24 * time.Hour
)

// GetActivity sums up the audit log for the first page of the console, the newest
// records first.
func (s *auditService) GetActivity(ctx context.Context, _ *portalv1.GetActivityRequest) (*portalv1.GetActivityResponse, error) {
	v, err := s.read(ctx)
	if err != nil {
		return nil, err
	}
	defer v.close()
	if err := s.openAudit(ctx, v, "audit.open", "viewed the latest changes", false); err != nil {
		return nil, err
	}
	resp := &portalv1.GetActivityResponse{SignIns: make([]uint32, activityDays)}
	first := v.engine.Now.UTC().Truncate(day).Add(-(activityDays - 1) * day)
	seen := 0
	err = v.auditEntries(ctx, 0, func(e *auditEntry) bool {
		old := e.Time.Before(first)
		if old && len(resp.Changes) == activityChanges {
			return false
		}
		seen++
		if seen > activityScan {
			if !old {
				resp.CountedSince = timestamppb.New(e.Time)
			}
			return false
		}
		session := strings.HasPrefix(e.doc.Action, "session.") || e.doc.Action == "service.enter"
		switch {
		case e.doc.Result == resultRefused:
		case e.doc.Action == "session.begin" && !old:
			if at := int(e.Time.UTC().Sub(first) / day); at < activityDays {
				resp.SignIns[at] += max(1, uint32(e.doc.Repeated))
			}
		case !session && !strings.HasPrefix(e.doc.Action, reading) && len(resp.Changes) < activityChanges:
			resp.Changes = append(resp.Changes, v.auditMessage(e))
		}
		return true
	})
	return resp, err
}
