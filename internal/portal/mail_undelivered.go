package portal

import (
	"context"
	"regexp"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

const (
	undeliveredPrefix = DocumentPrefix + "undelivered/"
	undeliveredShown  = 30 * 24 * time.Hour
	undeliveredMost   = 100 // in one answer
)

// undeliveredDoc records that the last mail to a user was given up. The next accepted
// mail deletes it.
type undeliveredDoc struct {
	Company string    `json:"company"`
	User    string    `json:"user"`
	At      time.Time `json:"at"`
	Problem string    `json:"problem"`
}

var addressInReply = regexp.MustCompile(`[^\s<"]+@[^\s>"]+`)

func (d *mailDoc) undeliveredKey() string { return undeliveredPrefix + d.Company + "/" + d.User }

// undelivered records why a mail was given up. It omits addresses, which would otherwise
// outlive the erasure of the user.
func (d *mailDoc) undelivered(now time.Time, problem string) store.DocumentUpdate {
	problem = cutText(addressInReply.ReplaceAllString(problem, "…"), maxOrigin)
	return putSealed(d.undeliveredKey(), undeliveredDoc{d.Company, d.User, now, problem})
}

// undeliveredMails lists the active users whose last mail was given up, the newest first.
func (v *view) undeliveredMails(ctx context.Context) ([]*portalv1.UndeliveredMail, error) {
	prefix := undeliveredPrefix
	if !v.caller.Admin {
		prefix += v.caller.Company + "/"
	}
	var all []*portalv1.UndeliveredMail
	for doc, err := range v.snap.Documents(ctx, prefix, "") {
		if err != nil {
			return nil, err
		}
		var d undeliveredDoc
		if err := decode(doc, &d); err != nil {
			return nil, err
		}
		var u userDoc
		if _, err := v.document(userKey(d.Company, d.User), &u); err != nil {
			return nil, err
		}
		left, err := v.has(company(d.Company), "deactivated", subject(user(d.User), ""))
		if err != nil {
			return nil, err
		}
		if u.Email != "" && !left && v.engine.Now.Sub(d.At) < undeliveredShown {
			all = append(all, &portalv1.UndeliveredMail{UserId: d.User, Email: u.Email, FailedAt: timestamppb.New(d.At), Problem: d.Problem})
		}
	}
	slices.SortStableFunc(all, func(a, b *portalv1.UndeliveredMail) int { return b.FailedAt.AsTime().Compare(a.FailedAt.AsTime()) })
	return all[:min(len(all), undeliveredMost)], nil
}
