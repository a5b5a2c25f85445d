package store

import "iter"

// HeadsBack yields the heads of the records above the floor in descending order, starting at
// or below a revision. An error ends it.
func (sn *Snapshot) HeadsBack(from Revision) iter.Seq2[RecordHead, error] {
	return func(yield func(RecordHead, error) bool) {
		if err := sn.headsBack(min(from, sn.rev), yield); err != nil {
			yield(RecordHead{}, err)
		}
	}
}

func (sn *Snapshot) headsBack(from Revision, yield func(RecordHead, error) bool) error {
	if err := sn.usable(); err != nil {
		return err
	}
	s, err := sn.view.scanBack([]byte{tableChanges})
	if err != nil {
		return err
	}
	defer s.close()
	floor := sn.db.readers.oldest()
	for s.seek(chunkKey(tableChanges, from, 0)); s.valid(); s.next() {
		_, rev, chunk, err := splitChunk(s.key())
		if err != nil || rev <= floor {
			return err
		}
		if chunk > 0 {
			continue
		}
		if head, ok, err := sn.RecordHead(rev); err != nil || !ok || !yield(head, nil) {
			return err
		}
	}
	return sn.view.fault()
}
