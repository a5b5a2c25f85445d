package store

import "context"

// Counts returns the number of relationships of each kind at the snapshot's revision, without
// tuples. It reads the records of all later revisions.
func (sn *Snapshot) Counts(ctx context.Context) (map[Kind]int64, error) {
	v, head, err := sn.db.store.schemaValidator(&Transaction{})
	if err != nil {
		return nil, err
	}
	defer head.Close()
	for r, err := range head.Records(ctx, sn.rev, nil) {
		if err != nil {
			return nil, err
		}
		for c := range r.Changes(AllRelationships) {
			if c.Op != Delete {
				v.counts[KindOf(&c.Relationship)]--
			}
			c.Relationship.Trait = c.Before
			if c.Op != Create {
				v.counts[KindOf(&c.Relationship)]++
			}
		}
	}
	return withoutTuples(v.counts), nil
}
