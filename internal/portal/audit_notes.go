package portal

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/pemba-authz/pemba/internal/lib/errtype"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

// Events that have no transaction of their own are noted, and written in batches:
// refusals, sign-ins, and reading the audit log.
const (
	notesEvery   = time.Second
	notesMinute  = 10     // notes of one kind a minute; more are only counted
	notesPending = 1_000  // notes that wait to be written; more are lost, and the server's log says how many
	notesBatch   = 100    // notes in one transaction
	notesKeys    = 10_000 // kinds that are counted separately; others are counted together
)

// notes collects entries for audit logs.
type notes struct {
	portal   *Portal
	flushing chan struct{} // held during a flush; a channel, so that waiting ends with a context

	mu      sync.Mutex
	pending []pendingNote
	seen    map[noteKey]*noteCount
	minute  time.Time
	lost    int
}

type pendingNote struct {
	company string
	entry   *entryDoc
}

type noteKey struct{ company, actor, address, action, reason string }

type noteCount struct {
	company  string
	last     *entryDoc
	count    int
	repeated int
}

func newNotes(p *Portal) *notes {
	return &notes{portal: p, flushing: make(chan struct{}, 1), seen: map[noteKey]*noteCount{}, minute: p.now()}
}

// refused notes that the caller of ctx was refused an action.
func (n *notes) refused(ctx context.Context, a *action, err error) {
	r, ok := errors.AsType[*Error](err)
	if !ok || (r.Code != NotAllowed && r.Code != Rule) {
		return
	}
	c := CallerOf(ctx)
	company := a.company
	if company == "" {
		company = c.Company
	}
	if company == "" {
		return
	}
	key := noteKey{company, c.id(), c.Address, a.name, r.Rule + "#" + r.Permission}
	if n.counted(key) {
		return
	}
	v, readErr := n.portal.read(ctx)
	if readErr != nil {
		return
	}
	defer v.close()
	target := a.target
	if target.Type == "" {
		target = a.on
	}
	e := v.entry(a.name, "", a.called)
	if target.Type != "" {
		e.Target = target.String()
		if e.TargetName == "" {
			e.TargetName = v.called(target)
		}
	}
	e.Service = a.service
	e.Result = resultRefused
	e.Reason = r.Msg
	e.Sentence = attemptSentence(a.name, e.TargetName)
	if target == v.company() { // every record of the log concerns the company
		e.Sentence = attemptSentence(a.name, "")
	}
	if r.Permission != "" {
		e.Permission = r.Resource.String() + "#" + r.Permission
	}
	n.put(key, e)
}

// counted reports whether there were enough notes of this kind in this minute. If so, it
// counts one more.
func (n *notes) counted(key noteKey) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	s := n.seen[key]
	if s == nil || s.count < notesMinute {
		return false
	}
	s.count++
	s.repeated++
	return true
}

// add notes an entry for the audit log of a company.
func (n *notes) add(company string, e *entryDoc) {
	n.put(noteKey{company, e.Actor, e.Address, e.Action, e.Reason}, e)
}

// put adds a note. A key must not contain anything that the caller can choose freely, or
// they could create any number of records. So its reason is a rule, a permission or a
// constant text.
func (n *notes) put(key noteKey, e *entryDoc) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.seen[key] == nil && len(n.seen) >= notesKeys {
		key = noteKey{company: key.company, action: key.action}
	}
	s := n.seen[key]
	if s == nil {
		s = &noteCount{company: key.company}
		n.seen[key] = s
	}
	s.count++
	s.last = e
	switch {
	case s.count > notesMinute:
		s.repeated++
	case len(n.pending) >= notesPending:
		n.lost++
	default:
		n.pending = append(n.pending, pendingNote{key.company, e})
	}
}

// run writes the notes every second until the portal is closed.
func (n *notes) run() {
	tick := time.NewTicker(notesEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			n.flush(n.portal.ctx)
		case <-n.portal.ctx.Done():
			ctx, end := context.WithTimeout(context.Background(), notesEvery)
			defer end()
			n.flushAll(ctx)
			return
		}
	}
}

// take removes and returns the notes to write now. Once a minute it adds one for each
// kind that was only counted.
func (n *notes) take() []pendingNote {
	now := n.portal.now()
	n.mu.Lock()
	defer n.mu.Unlock()
	if now.Sub(n.minute).Abs() >= time.Minute { // a clock that is set back must not prolong the minute
		n.closeMinute()
		n.minute = now
	}
	out := n.pending
	n.pending = nil
	if n.lost > 0 {
		n.portal.log.Warn("audit records were dropped: the queue is full", "count", n.lost)
		n.lost = 0
	}
	return out
}

// closeMinute adds a note for each kind that was only counted, and starts counting again.
// The caller holds the lock.
func (n *notes) closeMinute() {
	for _, s := range n.seen {
		if s.repeated > 0 {
			e := *s.last
			e.Repeated = s.repeated
			n.pending = append(n.pending, pendingNote{s.company, &e})
		}
	}
	clear(n.seen)
}

// FlushAudit writes the audit records that wait for the next batch, such as sign-ins.
func (p *Portal) FlushAudit(ctx context.Context) { p.notes.flush(ctx) }

// flushAll is flush including the notes that were only counted.
func (n *notes) flushAll(ctx context.Context) {
	n.mu.Lock()
	n.closeMinute()
	n.mu.Unlock()
	n.flush(ctx)
}

// flush writes the notes. If that fails, they are kept for the next time. It first waits for
// a flush in progress, which may have taken notes that the caller expects to be written.
func (n *notes) flush(ctx context.Context) {
	select {
	case n.flushing <- struct{}{}:
		defer func() { <-n.flushing }()
	case <-ctx.Done():
		return
	}
	rest := n.take()
	size := notesBatch
	for len(rest) > 0 {
		part := rest[:min(len(rest), size)]
		err := n.write(ctx, part)
		switch {
		case err == nil:
			rest = rest[len(part):]
			size = notesBatch
		case unwritable(err) && len(part) == 1:
			n.portal.log.Error("an audit record was refused and is lost", "error", err)
			rest = rest[1:]
		case unwritable(err): // one of them, or their total size: write them one by one to find out
			size = 1
		default:
			n.mu.Lock()
			n.pending = append(rest, n.pending...)
			n.mu.Unlock()
			if ctx.Err() == nil {
				n.portal.log.Warn("audit records could not be written; retrying", "error", err)
			}
			return
		}
	}
}

// write appends entries to the logs of their companies.
func (n *notes) write(ctx context.Context, part []pendingNote) error {
	v, err := n.portal.readAt(ctx, replica.Consistency{Mode: replica.MinimizeLatency})
	if err != nil {
		return err
	}
	defer v.close()
	tx := store.Transaction{Actor: "portal"}
	for _, note := range part {
		entry, err := v.withoutErased(&tx, note)
		if err != nil {
			return err
		}
		r, err := entry.chained(note.company)
		if err != nil {
			return err
		}
		tx.Records = append(tx.Records, r)
	}
	_, err = n.portal.replica.Propose(ctx, replica.Proposal{Tx: tx})
	return err
}

// unwritable reports whether the log will never accept these entries.
func unwritable(err error) bool {
	return errtype.Is[*store.ChainError](err) || errtype.Is[*replica.TooLargeError](err)
}
