package store

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"
)

// The limits of what one transaction removes from chains. The command log depends
// on them, so they must not change.
const (
	maxForget      = 10_000   // of records
	maxForgetBytes = 16 << 20 // of their values
)

// ChainState says which records a chain has.
type ChainState struct {
	First     uint64    // number of the oldest record
	Next      uint64    // number of the next record
	FloorHash ChainHash // of the record before First; zero if none was removed
	LastHash  ChainHash // of the newest record
}

// chainState returns the state of a chain, given its oldest and newest record.
func chainState(first, last *Link) ChainState {
	return ChainState{First: first.Number, Next: last.Number + 1, FloorHash: first.Previous, LastHash: last.Hash()}
}

// Chain returns the state of a chain at the revision; ok is false if there is no
// such chain. At the head it takes two reads. It waits for a transaction that is
// being applied.
func (sn *Snapshot) Chain(name string) (c ChainState, ok bool, err error) {
	if err := sn.usable(); err != nil {
		return ChainState{}, false, err
	}
	s := sn.db.store
	s.mu.Lock()
	now, ok := s.state.chains[name]
	s.mu.Unlock()
	if !ok {
		return ChainState{}, false, nil
	}
	return sn.view.chain(name, now.First)
}

// chain computes the state of a chain from its documents. That is always possible,
// because the newest record is never removed. first is where the oldest record
// probably is: a scan from the start would have to skip all removed records.
func (v view) chain(name string, first uint64) (c ChainState, ok bool, err error) {
	var oldest, newest Link
	read := func(open func([]byte) (*scan, error), from []byte, to *Link) bool {
		var s *scan
		if s, err = open(documentKey(name + "/")); err != nil {
			return false
		}
		defer s.close()
		s.seek(from)
		if !s.valid() {
			return false
		}
		*to, err = s.link(name)
		return err == nil
	}
	if !read(v.scanBack, documentKey(recordKey(name, 1<<64-1)), &newest) {
		return ChainState{}, false, err
	}
	later := first > newest.Number // the records before first were removed after this revision
	if first > 1 && !later {
		if _, later, err = v.get(documentKey(recordKey(name, first-1))); err != nil {
			return ChainState{}, false, err
		}
	}
	if later {
		first = 0
	}
	if !read(v.scan, documentKey(recordKey(name, first)), &oldest) {
		return ChainState{}, false, err
	}
	return chainState(&oldest, &newest), true, nil
}

// link reads the record of a chain at the scan's position.
func (s *scan) link(chain string) (Link, error) {
	doc, err := s.document()
	if err != nil {
		return Link{}, err
	}
	l, err := ParseLink(doc.Value)
	if err == nil && (doc.Key != recordKey(chain, l.Number) || !doc.Chained) {
		err = fmt.Errorf("its record number is %d", l.Number)
	}
	if err != nil {
		return l, &CorruptError{Msg: fmt.Sprintf("document %q is not a record of its chain", doc.Key), Err: err}
	}
	return l, nil
}

// chains validates the changes to chains. It runs after documents, because a document
// must not be in a chain.
func (v *validator) chains() error {
	for i := range v.tx.Forget {
		if err := v.forget(&v.tx.Forget[i]); err != nil {
			return err
		}
	}
	for i := range v.tx.Records {
		if err := v.appendRecord(&v.tx.Records[i]); err != nil {
			return err
		}
	}
	for i := range v.tx.Documents {
		key := v.tx.Documents[i].Key
		if chain := chainAbove(key, v.isChain); chain != "" {
			return &DocumentError{Key: key, Msg: fmt.Sprintf("is inside the append-only chain %q; choose another key", chain)}
		}
	}
	return nil
}

// chain returns a chain as the transaction has left it so far.
func (v *validator) chain(name string) (ChainState, bool) {
	if c, ok := v.heads[name]; ok {
		return c, true
	}
	c, ok := v.store.state.chains[name]
	return c, ok
}

func (v *validator) isChain(name string) bool {
	_, ok := v.chain(name)
	return ok
}

func (v *validator) setChain(name string, c ChainState) {
	if v.heads == nil {
		v.heads = map[string]ChainState{}
	}
	v.heads[name] = c
}

// appendRecord appends a record to its chain, which may be new.
func (v *validator) appendRecord(r *ChainRecord) error {
	if len(r.Value) > MaxRecord && !r.Stored {
		return &ChainError{Chain: r.Chain, Msg: fmt.Sprintf("cannot accept a record of %d bytes; at most %d are allowed", len(r.Value), MaxRecord)}
	}
	c, ok := v.chain(r.Chain)
	if !ok {
		c = ChainState{First: 1, Next: 1}
		if err := v.newChain(r.Chain); err != nil {
			return err
		}
	}
	l, err := v.newLink(r, &c, ok)
	if err != nil {
		return err
	}
	if err := v.redact(r, c.First, &l); err != nil {
		return err
	}
	value := l.encode()
	if len(value) > MaxDocument {
		return &ChainError{Chain: r.Chain, Msg: fmt.Sprintf("cannot accept a record whose encoding has %d bytes; at most %d are allowed", len(value), MaxDocument)}
	}
	c.Next = l.Number + 1
	c.LastHash = l.Hash()
	v.setChain(r.Chain, c)
	key := recordKey(r.Chain, l.Number)
	mark := documentMark(ClassOpen, true)
	v.record.Hash.add(documentKey(key), value, mark)
	v.entries = append(v.entries, entry{key: documentKey(key), value: value, mark: mark})
	v.record.Documents = append(v.record.Documents, DocumentChange{Op: Create, Key: key, Class: ClassOpen, Chained: true})
	v.outcome.Records = append(v.outcome.Records, l.Number)
	return nil
}

// newLink makes the next record, or checks that a stored one can be the next.
func (v *validator) newLink(r *ChainRecord, c *ChainState, known bool) (Link, error) {
	if !r.Stored {
		l := Link{Number: c.Next, Revision: v.record.Revision, Time: v.record.Time, Previous: c.LastHash}
		var compact bytes.Buffer
		if err := json.Compact(&compact, r.Value); err != nil {
			return l, &ChainError{Chain: r.Chain, Msg: "cannot accept a record that is not valid JSON"}
		}
		l.Record = compact.Bytes()
		return l, nil
	}
	l, err := ParseLink(r.Value)
	switch {
	case err != nil || l.Number == 0 || l.Number == 1<<64-1 || (l.Number == 1) != (l.Previous == ChainHash{}):
		return l, &ChainError{Chain: r.Chain, Msg: "cannot accept a malformed stored record"}
	case !known:
		c.First = l.Number
		c.FloorHash = l.Previous
	case l.Number != c.Next || l.Previous != c.LastHash:
		return l, &ChainError{Chain: r.Chain, Msg: fmt.Sprintf("cannot accept stored record %d, which does not follow its last record, %d", l.Number, c.Next-1)}
	}
	return l, nil
}

// newChain checks that a chain can begin: no documents may have the keys of its
// records, and it must not be inside another chain.
func (v *validator) newChain(name string) error {
	if name == "" || len(name) > maxChain || strings.IndexByte(name, 0) >= 0 || !utf8.ValidString(name) {
		return &ChainError{Chain: name, Msg: fmt.Sprintf("has an invalid name; 1 to %d bytes of UTF-8 without a zero byte are allowed", maxChain)}
	}
	if above := chainAbove(name, v.isChain); above != "" {
		return &ChainError{Chain: name, Msg: fmt.Sprintf("would be nested in the chain %q; choose another name", above)}
	}
	for _, other := range slices.Sorted(maps.Keys(v.heads)) {
		if strings.HasPrefix(other, name+"/") {
			return &ChainError{Chain: name, Msg: fmt.Sprintf("would contain the chain %q; choose another name", other)}
		}
	}
	s, err := v.view.scan(documentKey(name + "/"))
	if err != nil {
		return err
	}
	defer s.close()
	s.seek(nil)
	if s.valid() {
		key, err := splitDocument(s.key())
		if err != nil {
			return err
		}
		return &ChainError{Chain: name, Msg: fmt.Sprintf("would contain the document %q; choose another name", key)}
	}
	return nil
}

// forget removes the oldest records of a chain, but never the newest one.
func (v *validator) forget(f *ForgetRecords) error {
	c, ok := v.chain(f.Chain)
	if !ok {
		return &ChainError{Chain: f.Chain, Msg: "has no records to remove"}
	}
	for through := min(f.Through, c.Next-2); c.First <= through; c.First++ {
		if v.forgotten == maxForget || v.forgottenBytes >= maxForgetBytes {
			v.outcome.More = true
			break
		}
		key := recordKey(f.Chain, c.First)
		doc, ok, err := v.view.document(key)
		if err != nil {
			return err
		}
		l, fault := ParseLink(doc.Value)
		if !ok || !doc.Chained || fault != nil {
			return v.store.corrupt(fmt.Sprintf("record %d of the chain %q is missing, or is not a record", c.First, f.Chain), fault)
		}
		c.FloorHash = l.Hash()
		v.forgotten++
		v.forgottenBytes += len(doc.Value)
		v.record.Hash.remove(documentKey(key), doc.Value, documentMark(doc.Class, true))
		v.entries = append(v.entries, entry{key: documentKey(key), remove: true})
		v.record.Documents = append(v.record.Documents, DocumentChange{Op: Delete, Key: key, Class: doc.Class, Chained: true})
	}
	v.setChain(f.Chain, c)
	return nil
}

// appendChains encodes the chains for the small state.
func appendChains(buf []byte, chains map[string]ChainState) []byte {
	buf = binary.AppendUvarint(buf, uint64(len(chains)))
	for _, name := range slices.Sorted(maps.Keys(chains)) {
		c := chains[name]
		buf = binary.AppendUvarint(binary.AppendUvarint(appendString(buf, name), c.First), c.Next)
		buf = append(append(buf, c.FloorHash[:]...), c.LastHash[:]...)
	}
	return buf
}

func (d *decoder) chains() map[string]ChainState {
	chains := map[string]ChainState{}
	for n := d.Count(); n > 0 && d.Err == nil; n-- {
		name := d.String()
		c := ChainState{First: d.Uvarint(), Next: d.Uvarint()}
		copy(c.FloorHash[:], d.Take(uint64(len(c.FloorHash))))
		copy(c.LastHash[:], d.Take(uint64(len(c.LastHash))))
		chains[name] = c
	}
	return chains
}

// checkChains compares the chains of a state with the stored records.
func (v view) checkChains(chains map[string]ChainState) error {
	for _, name := range slices.Sorted(maps.Keys(chains)) {
		found, _, err := v.chain(name, chains[name].First)
		if err != nil {
			return err
		}
		if found != chains[name] {
			return fmt.Errorf("the chain %q ends with record %d, but the metadata records %d, or their hashes differ", name, found.Next-1, chains[name].Next-1)
		}
	}
	return nil
}

// chains checks the records of every chain.
func (v *verifier) chains() error {
	for _, name := range slices.Sorted(maps.Keys(v.want.chains)) {
		if err := v.chain(name, v.want.chains[name]); err != nil {
			return err
		}
	}
	return nil
}

func (v *verifier) chain(name string, want ChainState) error {
	got := ChainState{First: want.First, Next: want.First, FloorHash: want.FloorHash, LastHash: want.FloorHash}
	broken := false
	err := v.each(documentKey(name+"/"), func(_, _ []byte, s *scan) bool {
		l, err := s.link(name)
		switch {
		case err != nil:
			v.fault("%v", err)
			broken = true
		case l.Number != got.Next || l.Previous != got.LastHash:
			v.fault("record %d of the chain %q does not follow record %d", l.Number, name, got.Next-1)
			broken = true
		}
		got.Next = l.Number + 1
		got.LastHash = l.Hash()
		return !broken
	})
	if err == nil && !broken && got != want {
		v.fault("the chain %q ends with record %d, and should end with %d, or their hashes differ", name, got.Next-1, want.Next-1)
	}
	return err
}
