package portal

import (
	"bytes"
	"context"
	"slices"

	"github.com/pemba-authz/pemba/internal/store"
)

// documentRewrite returns the updates that a document needs.
type documentRewrite func(v *view, doc store.Document) ([]store.DocumentUpdate, error)

// cleanDocuments removes the user from the documents of others.
func (e *erasure) cleanDocuments(ctx context.Context) error {
	of := e.company
	for _, kind := range []struct {
		prefix string
		change documentRewrite
	}{
		{userKey(of, ""), e.cleanManager},
		{companyPrefix(of) + "comment/", e.cleanMembers(false, "text")},
		{workspaceKey(of, ""), e.cleanMembers(false, "description")},
		{groupKey(of, ""), e.cleanMembers(false, "description")},
		{mailPrefix + of + "/", e.cleanMembers(true, "subject", "text", "note")},
		{repeatPrefix, e.cleanAnswer},
	} {
		if err := e.rewrite(ctx, kind.prefix, kind.change); err != nil {
			return err
		}
	}
	return nil
}

// rewrite applies change to all documents with a prefix, in batches.
func (e *erasure) rewrite(ctx context.Context, prefix string, change documentRewrite) error {
	for last, more := "", true; more; {
		after := last
		err := e.commit(ctx, func(v *view, tx *store.Transaction) error {
			size := 0
			last = after
			more = false
			for doc, err := range v.snap.Documents(ctx, prefix, after) {
				more = len(tx.Documents) >= erasureBatch || size > erasureBytes
				if more || err != nil {
					return err
				}
				updates, err := change(v, doc)
				if err != nil {
					return err
				}
				for _, u := range updates {
					if !slices.ContainsFunc(tx.Documents, func(other store.DocumentUpdate) bool { return other.Key == u.Key }) {
						tx.Documents = append(tx.Documents, u)
						size += len(u.Value)
					}
				}
				last = doc.Key
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// cleanManager clears the manager of those who reported to an earlier address of the user.
func (e *erasure) cleanManager(_ *view, doc store.Document) ([]store.DocumentUpdate, error) {
	var d userDoc
	if err := decode(doc, &d); err != nil || e.names.replace(d.ManagerEmail, scope{namesakes: e.names.namesakes}) != erasedText {
		return nil, err
	}
	d.ManagerEmail = ""
	return []store.DocumentUpdate{at(doc.Version, put(doc.Key, d))}, nil
}

// cleanMembers removes the user from some members of documents. words is as in scope.
func (e *erasure) cleanMembers(words bool, members ...string) documentRewrite {
	return func(_ *view, doc store.Document) ([]store.DocumentUpdate, error) {
		return withStrings(doc, func(member, text string) string {
			if !slices.Contains(members, member) {
				return text
			}
			return e.names.replace(text, scope{words: words, namesakes: e.names.namesakes})
		})
	}
}

// cleanAnswer removes the user from the stored answer of a call. The document stays, or a
// repetition of the call would create the user again.
func (e *erasure) cleanAnswer(v *view, doc store.Document) ([]store.DocumentUpdate, error) {
	var d repeatDoc
	if err := decode(doc, &d); err != nil || d.Company != e.company {
		return nil, err
	}
	if !bytes.Contains(d.Answer, []byte(e.id)) {
		return e.cleanMembers(false, "manager_email", "description")(v, doc)
	}
	return withStrings(doc, func(member, text string) string {
		if personal(member) {
			return erasedText
		}
		return text
	})
}

// withStrings returns the update that applies change to the strings of a document, if any differs.
func withStrings(doc store.Document, change func(member, text string) string) ([]store.DocumentUpdate, error) {
	value, err := mapStrings(doc.Value, change)
	if err != nil || bytes.Equal(value, doc.Value) {
		return nil, err
	}
	return []store.DocumentUpdate{at(doc.Version, store.DocumentUpdate{Key: doc.Key, Class: doc.Class, Value: value})}, nil
}
