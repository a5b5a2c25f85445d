package portal

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/internal/lib/humanize"
	"github.com/pemba-authz/pemba/internal/store"
)

// actionRedact is the action of the records that attest redactions.
const actionRedact = "audit.redact"

// redactLogs removes the user from the audit logs of all companies, because an operator's
// actions are recorded in the company that they concern.
func (e *erasure) redactLogs(ctx context.Context) error {
	l, err := e.list(ctx)
	if err != nil {
		return err
	}
	companies := slices.Sorted(maps.Keys(l.listIndex.companies))
	l.close()
	for _, of := range companies {
		for more := true; more; {
			var last string
			err := e.commit(ctx, func(v *view, tx *store.Transaction) (err error) {
				last, more, err = e.redactSome(ctx, v, tx, of)
				return err
			})
			if err != nil {
				return err
			}
			e.checked[of] = last
		}
	}
	return nil
}

// redactSome plans the next batch of redactions, and returns the last key that it checked.
func (e *erasure) redactSome(ctx context.Context, v *view, tx *store.Transaction, of string) (last string, more bool, err error) {
	var batch []store.Redaction
	last = e.checked[of]
	size := 0
	for doc, err := range v.snap.Documents(ctx, auditChain(of)+"/", last) {
		if err != nil {
			return "", false, err
		}
		more = len(batch) == erasureBatch || size > erasureBytes
		if more {
			break
		}
		last = doc.Key
		if of != e.company && !bytes.Contains(doc.Value, []byte(e.id)) {
			continue
		}
		record, err := readEntry(doc)
		if err != nil {
			return "", false, err
		}
		value, err := e.names.redacted(record)
		if err != nil {
			return "", false, err
		}
		if value == nil {
			continue
		}
		if err := v.attested(of, record); err != nil {
			return "", false, err
		}
		batch = append(batch, store.Redaction{Number: record.Number, Value: value})
		size += len(value)
		tx.DocumentPreconditions = append(tx.DocumentPreconditions, store.DocumentPrecondition{Key: doc.Key, Version: doc.Version})
	}
	if len(batch) == 0 {
		return last, false, nil
	}
	record, err := (&entryDoc{
		Action: actionRedact, ActorName: portalActor, Target: user(e.id).String(), TargetName: erasedName, Result: resultAllowed,
		Sentence: "removed an erased user from " + humanize.Count(len(batch), "audit record"),
	}).chained(of)
	record.Redacts = batch
	tx.Records = append(tx.Records, record)
	return last, more, err
}

// attested refuses a record that was altered after its redaction. Redacting it again would
// hide that.
func (v *view) attested(of string, record *auditEntry) error {
	if record.RedactedBy == 0 {
		return nil
	}
	by, err := v.auditEntry(auditChain(of), record.RedactedBy)
	if err == nil && !by.Attests(&record.Link) {
		return conflict("the erasure is not finished: audit record %d was altered; verify the audit log, and restore it from a backup", record.Number)
	}
	return err
}

// redacted returns the content of a record without the user; nil if it does not name them.
func (x *eraser) redacted(record *auditEntry) ([]byte, error) {
	d := &record.doc
	was, err := json.Marshal(d)
	if err != nil {
		return nil, err
	}
	if err := x.redact(d, x.scopeOf(record)); err != nil {
		return nil, err
	}
	value, err := json.Marshal(d)
	if err != nil || bytes.Equal(value, was) {
		return nil, err
	}
	if len(value) > store.MaxRecord { // the placeholder is longer than a very short name
		d.Before = nil
		d.After = nil
		d.Sentence = cutText(d.Sentence, maxOrigin)
		return json.Marshal(d)
	}
	return value, nil
}

// scopeOf decides whom a name refers to in a record if two users have it. Ids decide first.
// Without any, it is removed if the erased user can be meant.
func (x *eraser) scopeOf(record *auditEntry) scope {
	d := &record.doc
	refers := func(id string) bool { return bytes.Contains(record.Record, []byte(id)) }
	s := scope{words: true, parts: d.Actor == x.id || d.Target == user(x.id).String(), namesakes: slices.Clip(x.namesakes)}
	for id, theirs := range d.aliases() {
		if id != x.id {
			s.namesakes = append(s.namesakes, x.resembling(id, record.Time, theirs)...)
		}
	}
	s.meant = func(n namesake) bool {
		switch {
		case d.Target == user(n.id).String():
			return true
		case refers(x.id), n.created.After(record.Time):
			return false
		}
		return refers(n.id) || record.Time.Before(x.from) || record.Time.After(x.until)
	}
	return s
}

// redact removes the user from an entry. Ids, the action and the result stay.
func (x *eraser) redact(d *entryDoc, s scope) error {
	own := d.Target == user(x.id).String()
	_, ofUser := d.aliases()[strings.TrimPrefix(d.Target, "user:")]
	if d.Actor == x.id {
		d.ActorName = erasedName
		d.ActorEmail = ""
	}
	unmatched := d.unmatchedSignIn() && x.replace(d.Sentence, s) != d.Sentence
	if d.Actor == x.id || unmatched || (own && d.Actor == "") { // a failed sign-in has no actor
		d.Address = ""
		d.Agent = ""
	}
	if own {
		d.TargetName = erasedName
	} else {
		d.TargetName = x.replace(d.TargetName, s)
	}
	d.Sentence = x.replace(d.Sentence, s)
	d.Reason = x.replace(d.Reason, s)
	if own {
		d.dropRejected()
	}
	for _, why := range d.Why {
		about := s
		about.meant = func(namesake) bool { return why.Subject != user(x.id).String() }
		why.Sentence = x.replace(why.Sentence, about)
	}
	change := func(member, text string) string {
		switch {
		case own && text != "" && personal(member):
			return erasedText
		case ofUser && identifying(member), member == "role", member == "member":
			return text
		}
		return x.replace(text, s)
	}
	var before, after error
	d.Before, before = mapStrings(d.Before, change)
	d.After, after = mapStrings(d.After, change)
	return errors.Join(before, after)
}

// quotedValue matches input that an error quotes, even if the text is cut off inside it.
var quotedValue = regexp.MustCompile(`"(?:[^"\\]|\\.)*"?`)

// dropRejected removes the values that were rejected for the entry's target. They were never
// stored and may be misspelled, so no alias matches them.
func (e *entryDoc) dropRejected() {
	if e.Action == actionSkip {
		e.Sentence = "sent attributes that were skipped when " + erasedText + " was deactivated"
	}
	if field, _, ok := strings.Cut(e.Reason, ": "); ok && personal(field) {
		e.Reason = field + ": " + erasedText
	}
	e.Reason = quotedValue.ReplaceAllLiteralString(e.Reason, erasedText)
}

// identifying reports whether a member of a userDoc says who the user is.
func identifying(member string) bool {
	return slices.Contains([]string{"email", "given_name", "surname", "user_name", "external_id"}, member)
}

// personal reports whether a member of a userDoc says anything about the user.
func personal(member string) bool {
	return identifying(member) || member == "job_title" || member == "manager_email"
}

// withoutErased returns a note as it may be written now, and adds the condition for that to
// the transaction. A note can wait on another member for a minute, and would otherwise bring
// back a name that was erased meanwhile.
func (v *view) withoutErased(tx *store.Transaction, note pendingNote) (*entryDoc, error) {
	mark, _, err := v.snap.Document(ErasedPrefix + note.company)
	tx.DocumentPreconditions = append(tx.DocumentPreconditions, store.DocumentPrecondition{Key: ErasedPrefix + note.company, Version: mark.Version})
	if err != nil || mark.Version <= note.entry.read {
		return note.entry, err
	}
	var last erasedDoc
	if err := decode(mark, &last); err != nil || last.User == "" {
		return note.entry, err
	}
	d := *note.entry
	if d.Result == resultRefused && d.Actor != "" { // it may name anybody, and the erased names are no longer known
		d.Sentence = ""
		d.Reason = erasedText
	}
	if d.unmatchedSignIn() {
		d.Sentence = outsideFailure
	}
	for id, aliases := range d.aliases() {
		var u userDoc
		if _, err := v.document(userKey(note.company, id), &u); err != nil {
			return nil, err
		}
		if u.Erasure != "" {
			x := newEraser(id)
			x.add(aliases...)
			if err := x.redact(&d, scope{words: true}); err != nil {
				return nil, err
			}
		}
	}
	return &d, nil
}
