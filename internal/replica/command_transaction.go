package replica

import (
	"slices"

	"github.com/pemba-authz/pemba/internal/store"
)

// The encoding of a transaction inside a command.

func (e *encoder) transaction(tx *store.Transaction) {
	e.Bool(tx.Schema != nil)
	if tx.Schema != nil {
		e.String(*tx.Schema)
	}
	e.Count(len(tx.Preconditions))
	for i := range tx.Preconditions {
		e.filter(&tx.Preconditions[i].Filter)
		e.Bool(tx.Preconditions[i].MustMatch)
	}
	e.Count(len(tx.Deletes))
	for i := range tx.Deletes {
		e.filter(&tx.Deletes[i].Filter)
		e.Count(tx.Deletes[i].Limit)
		e.Bool(tx.Deletes[i].Partial)
	}
	e.Count(len(tx.Updates))
	for i := range tx.Updates {
		e.Byte(byte(tx.Updates[i].Op))
		e.relationship(&tx.Updates[i].Relationship)
	}
	e.Count(len(tx.Documents))
	for i := range tx.Documents {
		e.document(&tx.Documents[i])
	}
	e.Count(len(tx.Guards))
	for i := range tx.Guards {
		e.guard(&tx.Guards[i])
	}
	e.Count(len(tx.Counters))
	for i := range tx.Counters {
		e.String(tx.Counters[i].Name)
		e.Bool(tx.Counters[i].Filter != nil)
		if f := tx.Counters[i].Filter; f != nil {
			e.filter(f)
		}
	}
	e.Count(len(tx.Expired))
	for i := range tx.Expired {
		e.relationship(&tx.Expired[i])
	}
	e.Uvarint(uint64(tx.Floor))
	e.String(tx.Actor)
	e.json(tx.Metadata)
}

func (d *decoder) transaction() store.Transaction {
	var tx store.Transaction
	if d.Bool() {
		text := d.String()
		tx.Schema = &text
	}
	tx.Preconditions = list(d, func() store.Precondition {
		return store.Precondition{Filter: d.filter(), MustMatch: d.Bool()}
	})
	tx.Deletes = list(d, func() store.FilterDelete {
		return store.FilterDelete{Filter: d.filter(), Limit: d.number(), Partial: d.Bool()}
	})
	var last store.Update
	tx.Updates = list(d, func() store.Update {
		last = store.Update{Op: store.Op(d.Byte()), Relationship: d.relationship(&last.Relationship)}
		return last
	})
	tx.Documents = list(d, d.document)
	tx.Guards = list(d, d.guard)
	tx.Counters = list(d, func() store.CounterUpdate {
		u := store.CounterUpdate{Name: d.String()}
		if d.Bool() {
			f := d.filter()
			u.Filter = &f
		}
		return u
	})
	tx.Expired = d.relationships()
	tx.Floor = store.Revision(d.Uvarint())
	tx.Actor = d.String()
	tx.Metadata = d.json()
	return tx
}

// documentPreconditions follow the transaction in kindRelying and later kinds.
func (e *encoder) documentPreconditions(all []store.DocumentPrecondition) {
	e.Count(len(all))
	for i := range all {
		e.String(all[i].Key)
		e.Uvarint(uint64(all[i].Version))
	}
}

func (d *decoder) documentPreconditions() []store.DocumentPrecondition {
	return list(d, func() store.DocumentPrecondition {
		return store.DocumentPrecondition{Key: d.String(), Version: store.Revision(d.Uvarint())}
	})
}

// chains follow the document preconditions in kindChaining and later kinds.
func (e *encoder) chains(tx *store.Transaction) {
	e.Count(len(tx.Records))
	for i := range tx.Records {
		e.String(tx.Records[i].Chain)
		e.Bool(tx.Records[i].Stored)
		e.Bytes(tx.Records[i].Value)
	}
	e.Count(len(tx.Forget))
	for i := range tx.Forget {
		e.String(tx.Forget[i].Chain)
		e.Uvarint(tx.Forget[i].Through)
	}
}

func (d *decoder) chains(tx *store.Transaction) {
	tx.Records = list(d, func() store.ChainRecord {
		return store.ChainRecord{Chain: d.String(), Stored: d.Bool(), Value: d.Bytes()}
	})
	tx.Forget = list(d, func() store.ForgetRecords {
		return store.ForgetRecords{Chain: d.String(), Through: d.Uvarint()}
	})
}

func redacts(tx *store.Transaction) bool {
	return slices.ContainsFunc(tx.Records, func(r store.ChainRecord) bool { return len(r.Redacts) > 0 })
}

// redactions follow the chains in kindRedacting: one list for each record.
func (e *encoder) redactions(tx *store.Transaction) {
	for i := range tx.Records {
		e.Count(len(tx.Records[i].Redacts))
		for _, r := range tx.Records[i].Redacts {
			e.Uvarint(r.Number)
			e.Bytes(r.Value)
		}
	}
}

func (d *decoder) redactions(tx *store.Transaction) {
	for i := range tx.Records {
		tx.Records[i].Redacts = list(d, func() store.Redaction {
			return store.Redaction{Number: d.Uvarint(), Value: d.Bytes()}
		})
	}
	if !redacts(tx) {
		d.Fail("it redacts no record")
	}
}

// tuples follow the chains in kindTuples.
func (e *encoder) tuples(tx *store.Transaction) {
	e.String(tx.TupleLog)
	e.Count(len(tx.Tuples))
	for i := range tx.Tuples {
		u := &tx.Tuples[i]
		e.Byte(byte(u.Op))
		e.relationship(&u.Relationship)
		e.Bool(u.Lenient)
		e.Moment(u.Time)
	}
}

func (d *decoder) tuples(tx *store.Transaction) {
	tx.TupleLog = d.String()
	var last store.TupleUpdate
	tx.Tuples = list(d, func() store.TupleUpdate {
		last = store.TupleUpdate{Op: store.Op(d.Byte()), Relationship: d.relationship(&last.Relationship), Lenient: d.Bool(), Time: d.Moment()}
		return last
	})
	if len(tx.Tuples) == 0 {
		d.Fail("it has no tuples")
	}
}

func (e *encoder) filter(f *store.Filter) {
	for _, part := range []string{f.ResourceType, f.ResourceID, f.ResourceIDPrefix, f.Relation} {
		e.String(part)
	}
	e.Bool(f.Subject != nil)
	if s := f.Subject; s != nil {
		e.String(s.Type)
		e.String(s.ID)
		e.Bool(s.Relation != nil)
		if s.Relation != nil {
			e.String(*s.Relation)
		}
	}
}

func (d *decoder) filter() store.Filter {
	f := store.Filter{ResourceType: d.String(), ResourceID: d.String(), ResourceIDPrefix: d.String(), Relation: d.String()}
	if d.Bool() {
		f.Subject = &store.SubjectFilter{Type: d.String(), ID: d.String()}
		if d.Bool() {
			relation := d.String()
			f.Subject.Relation = &relation
		}
	}
	return f
}

func (e *encoder) guard(g *store.Guard) {
	e.object(g.Resource)
	e.String(g.Permission)
	e.subject(g.Subject)
	e.json(g.Context)
	e.Bool(g.Must)
}

func (d *decoder) guard() store.Guard {
	return store.Guard{Resource: d.object(), Permission: d.String(), Subject: d.subject(), Context: d.json(), Must: d.Bool()}
}

func (e *encoder) document(u *store.DocumentUpdate) {
	e.String(u.Key)
	e.Byte(byte(u.Class))
	e.Bool(u.Value != nil)
	if u.Value != nil {
		e.Bytes(u.Value)
	}
	e.Bool(u.IfVersion != nil)
	if u.IfVersion != nil {
		e.Uvarint(uint64(*u.IfVersion))
	}
}

func (d *decoder) document() store.DocumentUpdate {
	u := store.DocumentUpdate{Key: d.String(), Class: store.Class(d.Byte())}
	if d.Bool() {
		u.Value = d.Bytes()
		if u.Value == nil {
			u.Value = []byte{}
		}
	}
	if d.Bool() {
		rev := store.Revision(d.Uvarint())
		u.IfVersion = &rev
	}
	return u
}
