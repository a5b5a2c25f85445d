package consoleapi

import (
	"cmp"
	"context"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/store"
	consolev1 "github.com/pemba-authz/pemba/server/api/pemba/console/v1"
)

// historyService is pemba.console.v1.HistoryService.
type historyService struct {
	consolev1.UnimplementedHistoryServiceServer
	*API
}

const (
	defaultEvents = 100 // events in one answer if the request has no limit
	// maxHistoryBytes is the size after which an answer gets no more events. Each
	// event carries the metadata of its transaction.
	maxHistoryBytes = 1 << 20
)

// ReadHistory lists the changes to the relationships of a resource.
func (s *historyService) ReadHistory(ctx context.Context, r *consolev1.ReadHistoryRequest) (*consolev1.ReadHistoryResponse, error) {
	if err := apiconv.CheckLimit(r.OptionalLimit, s.Limits.PageLimit); err != nil {
		return nil, err
	}
	f, err := historyFilter(r)
	if err != nil {
		return nil, err
	}
	a, cursors, place, err := s.ResumeReadView(ctx, r, r.Consistency, r.OptionalCursor, nil)
	if err != nil {
		return nil, err
	}
	defer a.Close()
	after, err := parsePlace(place)
	if err != nil {
		return nil, err
	}
	limit := cmp.Or(int(r.OptionalLimit), defaultEvents)
	events, more, err := a.Snap.History(ctx, f, after, limit)
	if err != nil {
		return nil, err
	}
	floor, since, err := a.Snap.Retained()
	if err != nil {
		return nil, err
	}
	resp := &consolev1.ReadHistoryResponse{ReadAt: a.Token(), RetainedFrom: uint64(floor), RetainedSince: apiconv.FromTime(since)}
	if resp.Events, err = s.events(a, events); err != nil {
		return nil, err
	}
	if n := len(resp.Events); more || n < len(events) {
		last := events[n-1]
		resp.AfterResultCursor = cursors.At(strconv.FormatUint(uint64(last.Revision), 10) + " " + last.Relationship.Key().String())
	}
	return resp, nil
}

func historyFilter(r *consolev1.ReadHistoryRequest) (store.Filter, error) {
	resource, err := apiconv.ToObject(r.Resource, "resource")
	if err != nil {
		return store.Filter{}, err
	}
	f := store.Filter{ResourceType: resource.Type, ResourceID: resource.ID, Relation: r.OptionalRelation}
	if f.Relation != "" {
		if err := engine.CheckRelationName(f.Relation); err != nil {
			return f, apiconv.Invalid("optional_relation: %w", err)
		}
	}
	if r.OptionalSubject == nil {
		return f, nil
	}
	if f.Relation == "" {
		return f, apiconv.Invalid("optional_subject needs optional_relation, because both together select one relationship")
	}
	subject, err := apiconv.ToSubject(r.OptionalSubject, "optional_subject")
	f.Subject = &store.SubjectFilter{Type: subject.Type, ID: subject.ID, Relation: &subject.Relation}
	return f, err
}

// parsePlace parses the place in a cursor. It returns nil for "".
func parsePlace(place string) (*store.Event, error) {
	if place == "" {
		return nil, nil
	}
	number, text, _ := strings.Cut(place, " ")
	rev, err := strconv.ParseUint(number, 10, 64)
	if err != nil {
		return nil, apiconv.ErrMalformedCursor
	}
	r, err := engine.ParseRelationship(text)
	if err != nil {
		return nil, apiconv.ErrMalformedCursor
	}
	return &store.Event{Revision: store.Revision(rev), Relationship: r}, nil
}

// events converts events, up to the size limit of an answer, and adds who made each
// change.
func (s *API) events(a *backend.ReadView, events []store.Event) ([]*consolev1.HistoryEvent, error) {
	heads := map[store.Revision]store.RecordHead{}
	var out []*consolev1.HistoryEvent
	size := 0
	for _, e := range events {
		if size > maxHistoryBytes {
			break
		}
		head, known := heads[e.Revision]
		if !known {
			found, ok, err := a.Snap.RecordHead(e.Revision)
			if err != nil {
				return nil, err
			}
			if ok {
				head = found
			}
			heads[e.Revision] = head
		}
		to := &consolev1.HistoryEvent{Revision: uint64(e.Revision), WrittenAt: apiconv.FromToken(s.Replica.Token(e.Revision)), Operation: operationOf(&e, &head)}
		var err error
		if to.Relationship, err = apiconv.FromRelationship(e.Relationship); err != nil {
			return nil, err
		}
		if head.Revision != 0 {
			to.Recorded = true
			to.Time = apiconv.FromTime(head.Time)
			to.Actor = head.Actor
			if len(head.Metadata) > 0 {
				if to.Metadata, err = apiconv.FromMetadata(head.Metadata); err != nil {
					return nil, err
				}
			}
		}
		out = append(out, to)
		size += proto.Size(to)
	}
	return out, nil
}

func operationOf(e *store.Event, head *store.RecordHead) consolev1.HistoryEvent_Operation {
	switch {
	case e.Op == store.Create:
		return consolev1.HistoryEvent_OPERATION_CREATED
	case e.Op == store.Touch:
		return consolev1.HistoryEvent_OPERATION_REPLACED
	case head.Expiry:
		return consolev1.HistoryEvent_OPERATION_EXPIRED
	}
	return consolev1.HistoryEvent_OPERATION_DELETED
}
