package store

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/pemba-authz/pemba/engine"
)

// A log of tuples keeps their changes for ever, which the records of revisions do not. It is
// a series of open documents, LOG/NUMBER with 16 hexadecimal digits from 1, each a page:
//
//	{"latest":T,"tuples":[{"key":[type,id,relation,type,id,relation],"time":T,"delete":true,"caveat":C,"context":{…}},…]}
//
// Times are nanoseconds since 1970. Pages have numbers and not revisions, because revisions
// begin anew when a backup is restored.

// TuplePage is a list of changes to tuples that fits into a document.
type TuplePage struct {
	// Latest is the latest time on this page and those before it. It never falls, even if the
	// times of imported changes do, so a log can be searched by it.
	Latest  time.Time
	Updates []TupleUpdate // each a Touch or a Delete, with its time
}

type tupleJSON struct {
	Key     [6]string      `json:"key"`
	Time    int64          `json:"time"`
	Delete  bool           `json:"delete,omitempty"`
	Caveat  string         `json:"caveat,omitempty"`
	Context map[string]any `json:"context,omitempty"`
}

// encode writes a line. The usual tuple needs no escapes, and bypasses the encoder, which would take a
// sixteenth of an import's time.
func (t *tupleJSON) encode(out *bytes.Buffer) error {
	if t.Caveat != "" || len(t.Context) > 0 || slices.ContainsFunc(t.Key[:], mayNeedEscape) {
		return encodeLine(out, *t)
	}
	line := append(out.AvailableBuffer(), `{"key":[`...)
	for _, part := range t.Key {
		line = append(line, '"')
		line = append(line, part...)
		line = append(line, `",`...)
	}
	line = append(line[:len(line)-1], `],"time":`...)
	line = strconv.AppendInt(line, t.Time, 10)
	if t.Delete {
		line = append(line, `,"delete":true`...)
	}
	_, err := out.Write(append(line, "}\n"...))
	return err
}

func mayNeedEscape(text string) bool {
	for _, b := range []byte(text) {
		if b < ' ' || b > '~' || b == '"' || b == '\\' {
			return true
		}
	}
	return false
}

func encodeLine(out *bytes.Buffer, t tupleJSON) error {
	enc := json.NewEncoder(out)
	enc.SetEscapeHTML(false)
	return enc.Encode(&t)
}

// The size of a page. The command log depends on these, so they must not change.
const (
	pageTuples = 100
	pageBytes  = MaxDocument - 64 // leaves room for what surrounds the tuples
	pageStart  = `{"latest":`
)

// TuplePager writes changes of tuples as pages. Set Page, call Add, and Flush at the end.
type TuplePager struct {
	Page func(value []byte) error // gets each page, and may keep it

	latest int64
	tuples []byte // of the current page, each followed by a comma
	count  int
	line   bytes.Buffer
}

// Add adds a change, which must have its time.
func (p *TuplePager) Add(u TupleUpdate) error {
	r := &u.Relationship
	form := tupleJSON{
		Key:  [6]string{r.Resource.Type, r.Resource.ID, r.Relation, r.Subject.Type, r.Subject.ID, r.Subject.Relation},
		Time: u.Time.UnixNano(), Delete: u.Op == Delete,
	}
	if r.Trait != nil && !form.Delete {
		form.Caveat = r.Trait.Caveat
		form.Context = r.Trait.Context
	}
	p.line.Reset()
	if err := form.encode(&p.line); err != nil || p.line.Len() > pageBytes {
		return u.refuse(TupleTooLarge)
	}
	if p.count == pageTuples || len(p.tuples)+p.line.Len() > pageBytes {
		if err := p.Flush(); err != nil {
			return err
		}
	}
	p.tuples = append(append(p.tuples, bytes.TrimSpace(p.line.Bytes())...), ',')
	p.latest = max(p.latest, form.Time)
	p.count++
	return nil
}

// Flush ends the current page, unless it is empty.
func (p *TuplePager) Flush() error {
	if p.count == 0 {
		return nil
	}
	start := fmt.Appendf(nil, pageStart+`%d,"tuples":[`, p.latest)
	value := slices.Concat(start, p.tuples[:len(p.tuples)-1], []byte("]}"))
	p.tuples = p.tuples[:0]
	p.count = 0
	return p.Page(value)
}

// ParseTuplePage reads what a TuplePager wrote.
func ParseTuplePage(value []byte) (TuplePage, error) {
	var form struct {
		Latest int64       `json:"latest"`
		Tuples []tupleJSON `json:"tuples"`
	}
	dec := json.NewDecoder(bytes.NewReader(value))
	dec.UseNumber()
	dec.DisallowUnknownFields()
	if err := dec.Decode(&form); err != nil {
		return TuplePage{}, fmt.Errorf("malformed tuple log page: %w", err)
	}
	page := TuplePage{Latest: time.Unix(0, form.Latest).UTC(), Updates: make([]TupleUpdate, len(form.Tuples))}
	for i, t := range form.Tuples {
		u := TupleUpdate{Op: Touch, Time: time.Unix(0, t.Time).UTC(), Relationship: engine.Relationship{
			Resource: engine.Object{Type: t.Key[0], ID: t.Key[1]}, Relation: t.Key[2],
			Subject: engine.Subject{Object: engine.Object{Type: t.Key[3], ID: t.Key[4]}, Relation: t.Key[5]},
		}}
		if t.Delete {
			u.Op = Delete
		}
		if t.Caveat != "" {
			u.Relationship.Trait = &engine.Trait{Caveat: t.Caveat, Context: t.Context}
		}
		page.Updates[i] = u
	}
	return page, nil
}

// logTuples appends the updates that changed something to the transaction's log.
func (v *validator) logTuples(effective []bool) error {
	log := v.tx.TupleLog
	if err := checkDocumentKey(recordKey(log, 1)); err != nil {
		return err
	}
	end, err := v.endOfLog(log)
	if err != nil {
		return err
	}
	pager := TuplePager{latest: end.latest, Page: func(value []byte) error {
		end.number++
		v.writeDocument(&DocumentUpdate{Key: recordKey(log, end.number), Class: ClassOpen, Value: value}, Document{}, false)
		return nil
	}}
	for i, u := range v.tx.Tuples {
		if !effective[i] {
			continue
		}
		u.Time = u.timeOr(v.now)
		if err := pager.Add(u); err != nil {
			return err
		}
	}
	end.latest = pager.latest
	v.logEnd = &end
	return pager.Flush()
}

// logEnd is the number and the latest time of a log's last page; zeros if it has none.
type logEnd struct {
	number uint64
	latest int64
}

// endOfLog includes the pending transactions.
func (v *validator) endOfLog(log string) (logEnd, error) {
	for _, f := range slices.Backward(v.in) {
		if f.validator.logEnd != nil && f.validator.tx.TupleLog == log {
			return *f.validator.logEnd, nil
		}
	}
	return v.view.endOfLog(log)
}

func (v view) endOfLog(log string) (logEnd, error) {
	s, err := v.scanBack(documentKey(log + "/"))
	if err != nil {
		return logEnd{}, err
	}
	defer s.close()
	s.seek(documentKey(recordKey(log, 1<<64-1)))
	if !s.valid() {
		return logEnd{}, v.fault()
	}
	doc, err := s.document()
	if err != nil {
		return logEnd{}, err
	}
	digits, _, _ := bytes.Cut(bytes.TrimPrefix(doc.Value, []byte(pageStart)), []byte(","))
	number, badNumber := strconv.ParseUint(doc.Key[len(log)+1:], 16, 64)
	latest, badTime := strconv.ParseInt(string(digits), 10, 64)
	if badNumber != nil || badTime != nil || doc.Key != recordKey(log, number) {
		return logEnd{}, &DocumentError{Key: doc.Key, Msg: "is inside a tuple log, but is not a valid page"}
	}
	return logEnd{number, latest}, nil
}

// TuplePages returns the number of pages in a log.
func (sn *Snapshot) TuplePages(log string) (uint64, error) {
	if err := sn.usable(); err != nil {
		return 0, err
	}
	end, err := sn.view.endOfLog(log)
	return end.number, err
}

// TuplePage returns a page of a log, numbered from 1; ok is false if there is none.
func (sn *Snapshot) TuplePage(log string, number uint64) (page TuplePage, ok bool, err error) {
	doc, ok, err := sn.Document(recordKey(log, number))
	if !ok || err != nil {
		return TuplePage{}, false, err
	}
	if page, err = ParseTuplePage(doc.Value); err != nil {
		return TuplePage{}, false, fmt.Errorf("document %q: %w", doc.Key, err)
	}
	return page, true, nil
}
