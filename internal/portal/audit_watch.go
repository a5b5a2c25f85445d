package portal

import (
	"context"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"

	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

const (
	changesEvery = 500 * time.Millisecond // between two checks; changes in between are reported together
	changesBeat  = 30 * time.Second       // of silence at most, because proxies end silent connections
	changesState = 2 * time.Second        // until a page learns that the portal has become read-only, or writable again
	changesFor   = 10 * time.Minute       // then the page calls again
)

// WatchChanges tells a page that something in its company has changed. It reads the end
// of the company's audit log, which costs little, so nothing has to follow the changes of
// others.
func (s *sessionService) WatchChanges(r *portalv1.WatchChangesRequest, stream grpc.ServerStreamingServer[portalv1.WatchChangesResponse]) error {
	ctx, end := context.WithTimeout(stream.Context(), changesFor)
	defer end()
	w := &changeWatch{Portal: s.Portal, readOnly: s.readOnly()} // told is zero, so that the first answer is sent at once
	if since, err := s.replica.ParseToken(r.Since); err == nil {
		w.since = since
	}
	for {
		answer, err := w.look(ctx)
		if err == nil && answer != nil {
			err = stream.Send(answer)
		}
		if err == nil {
			err = w.wait(ctx)
		}
		switch {
		case ctx.Err() != nil:
			return stream.Context().Err() // nil if changesFor has passed
		case err != nil:
			return err
		}
	}
}

// changeWatch is one caller of WatchChanges.
type changeWatch struct {
	*Portal
	since    store.Revision // the caller knows everything up to this revision; 0: nothing
	number   uint64         // of the newest audit record that was read
	readOnly string         // why the portal was read-only at the last check; "": it was not
	told     time.Time
}

// look returns what to send now; nil: nothing.
func (w *changeWatch) look(ctx context.Context) (*portalv1.WatchChangesResponse, error) {
	v, err := w.readAt(ctx, replica.Consistency{Mode: replica.MinimizeLatency})
	if err != nil {
		return nil, err
	}
	defer v.close()
	if err := v.lasts(ctx); err != nil {
		return nil, err
	}
	answer := &portalv1.WatchChangesResponse{}
	changed, err := w.news(ctx, v, answer)
	if err != nil {
		return nil, err
	}
	_, schema, err := v.snap.SchemaRevision()
	if err != nil {
		return nil, err
	}
	was := w.readOnly
	w.readOnly = w.Portal.readOnly()
	changed = changed || w.since == 0 || schema > w.since || w.readOnly != was
	w.since = max(w.since, v.snap.Revision())
	if changed {
		answer.ChangedAt = v.token()
	}
	if !changed && answer.AuditRecord == 0 && time.Since(w.told) < changesBeat {
		return nil, nil
	}
	w.told = time.Now()
	return answer, nil
}

// lasts refuses callers who are no longer signed in.
func (v *view) lasts(ctx context.Context) error {
	c := v.caller
	if c.User == "" && c.Operator == "" {
		return v.nobody()
	}
	if c.Session == "" {
		return nil
	}
	_, err := v.validSession(ctx, nil, c.Session)
	return err
}

// news reports whether any new audit record is about a change. If the caller may read the
// log, it also fills in the number of the newest record.
func (w *changeWatch) news(ctx context.Context, v *view, answer *portalv1.WatchChangesResponse) (bool, error) {
	changed := false
	newest := w.number
	record := uint64(0)
	err := v.auditEntries(ctx, 0, func(e *auditEntry) bool {
		newest = max(newest, e.Number)
		if e.Number <= w.number || (w.number == 0 && e.Revision <= w.since) {
			return false
		}
		if record == 0 && !strings.HasPrefix(e.doc.Action, reading) {
			record = e.Number
		}
		changed = changed || e.changes()
		return !changed
	})
	w.number = newest
	if err != nil || record == 0 {
		return changed, err
	}
	reads, err := v.may(ctx, v.company(), "read_audit")
	if reads {
		answer.AuditRecord = record
	}
	return changed, err
}

// wait waits until it is worth looking again.
func (w *changeWatch) wait(ctx context.Context) error {
	pause := time.NewTimer(changesEvery)
	defer pause.Stop()
	select {
	case <-pause.C:
	case <-ctx.Done():
		return ctx.Err()
	}
	for time.Since(w.told) < changesBeat && w.Portal.readOnly() == w.readOnly {
		silence, end := context.WithTimeout(ctx, changesState)
		_, err := w.replica.WaitFor(silence, w.since+1)
		over := silence.Err() != nil
		end()
		if !over || ctx.Err() != nil {
			return err
		}
	}
	return nil
}

// reading begins the names of actions that read the audit log. They do not count as news,
// because a page that reloads the log for them would never stop.
const reading = "audit."

// unchanging are prefixes of actions that are recorded but change nothing that other
// pages show.
var unchanging = []string{reading, "session.begin", "service.enter"}

// changes reports whether the recorded action changed anything.
func (e *auditEntry) changes() bool {
	if e.doc.Action == actionSignOut && e.doc.Sentence == signedOut {
		return false // as frequent as a sign-in, and no reason for every open page to reload
	}
	return e.doc.Result == resultAllowed && !slices.ContainsFunc(unchanging, func(begin string) bool { return strings.HasPrefix(e.doc.Action, begin) })
}
