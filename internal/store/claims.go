package store

import "slices"

// ClaimsKey is the document that changes whenever the ownership of relations does. The caller
// enforces ownership; the store only refuses transactions that were validated before a change.
//
// A transaction that writes this document and a schema counts as a schema write even if the
// text is unchanged. SchemaSeen and NamesChecked thus cover it, without a read for each write.
// A claim in a namespace writes no schema, so a transaction of tuples with NamesChecked reads it.
const ClaimsKey = "pemba-sources"

// claims reports whether the transaction changes ownership, which needs cluster version 6.
func (tx *Transaction) claims() bool {
	return !tx.OldGuards && slices.ContainsFunc(tx.Documents, func(u DocumentUpdate) bool { return u.Key == ClaimsKey })
}

// MatchesNames reports whether part of the transaction would silently match nothing after a
// rename. The store itself refuses the delete of a relationship whose relation was renamed.
func (tx *Transaction) MatchesNames() bool {
	deletesUserset := func(u Update) bool { return u.Op == Delete && u.Relationship.Subject.Relation != "" }
	return len(tx.Preconditions)+len(tx.Deletes) > 0 || slices.ContainsFunc(tx.Updates, deletesUserset)
}

// overtaken validates a transaction of tuples, or one that was validated before the current schema was written.
func (v *validator) overtaken() error {
	guarded := v.tx.KeepRevocations && len(v.tx.Guards) > 0 // the new schema may suspend their permissions
	if v.tx.Schema != nil || (!v.tx.MatchesNames() && !guarded) {
		claims, _, err := v.view.document(ClaimsKey)
		if err != nil || claims.Version <= v.tx.NamesChecked {
			return err
		}
	}
	return &SchemaMovedError{ValidatedAt: v.tx.NamesChecked}
}
