package portal

import (
	"bytes"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

// alias is a name or address that a user has or had.
type alias struct {
	Text string `json:"text"`

	// Part marks a given name, surname or login name. It is too common to identify the user
	// outside of their own records.
	Part bool `json:"part,omitempty"`
}

// aliases returns the names and addresses in a user's document.
func (d *userDoc) aliases() []alias {
	return append(d.parts(), alias{Text: d.name()})
}

// parts is aliases without the full name, for a document that has only some fields.
func (d *userDoc) parts() []alias {
	return []alias{{d.Email, false}, {d.GivenName, true}, {d.Surname, true}, {d.UserName, !strings.Contains(d.UserName, "@")}}
}

// aliases returns the names and addresses that a record gives for its actor and target, by id.
func (e *entryDoc) aliases() map[string][]alias {
	all := map[string][]alias{e.Actor: {{Text: e.ActorName}, {Text: e.ActorEmail}}}
	id, ok := strings.CutPrefix(e.Target, "user:")
	if !ok || (e.Result == resultRefused && strings.HasSuffix(e.Action, "user.create")) { // that id never became a user
		return all
	}
	all[id] = append(all[id], alias{Text: e.TargetName})
	for _, change := range []json.RawMessage{e.Before, e.After} {
		var d userDoc
		if json.Unmarshal(change, &d) == nil {
			all[id] = append(all[id], d.parts()...)
		}
	}
	return all
}

// aliasPrefix begins the keys of the sealed documents that keep the user's aliases until the
// erasure is finished. After an interruption, the records that they came from may be redacted.
func (e *erasure) aliasPrefix() string {
	return DocumentPrefix + "erasure-alias/" + e.company + "/" + e.id + "/"
}

// saveNames collects the user's aliases, and stores them.
func (e *erasure) saveNames(ctx context.Context) error {
	e.notes.flushAll(ctx)
	v, err := e.readAt(ctx, replica.Consistency{Mode: replica.FullyConsistent})
	if err != nil {
		return err
	}
	defer v.close()
	e.names = newEraser(e.id)
	for _, read := range []func(context.Context, *view) error{e.readStoredNames, e.readLoggedNames, e.readNamesakes} {
		if err := read(ctx, v); err != nil {
			return err
		}
	}
	for batch := range slices.Chunk(slices.Collect(maps.Values(e.names.aliases)), erasureBatch) {
		err := e.commit(ctx, func(v *view, tx *store.Transaction) error {
			var d userDoc
			version, err := v.document(userKey(e.company, e.id), &d)
			if err != nil || d.Email == "" { // another attempt has saved them, and may have dropped them again
				return err
			}
			tx.DocumentPreconditions = []store.DocumentPrecondition{{Key: userKey(e.company, e.id), Version: version}}
			for _, a := range batch {
				tx.Documents = append(tx.Documents, putSealed(e.aliasPrefix()+hashSecret(a.Text), a))
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (e *erasure) readStoredNames(ctx context.Context, v *view) error {
	for doc, err := range v.snap.Documents(ctx, e.aliasPrefix(), "") {
		if err != nil {
			return err
		}
		var a alias
		if err := decode(doc, &a); err != nil {
			return err
		}
		e.names.add(a)
	}
	var d userDoc
	_, err := v.document(userKey(e.company, e.id), &d)
	e.names.add(d.aliases()...)
	e.names.from = d.Created
	return err
}

func (e *erasure) readLoggedNames(ctx context.Context, v *view) error {
	for doc, err := range v.snap.Documents(ctx, auditChain(e.company)+"/", "") {
		if err != nil {
			return err
		}
		if !bytes.Contains(doc.Value, []byte(e.id)) {
			continue
		}
		record, err := readEntry(doc)
		if err != nil {
			return err
		}
		e.names.add(record.doc.aliases()[e.id]...)
		if !slices.Contains([]string{"user.erase", stripping, actionRedact}, record.doc.Action) {
			e.names.until = record.Time
		}
	}
	return nil
}

func (e *erasure) readNamesakes(ctx context.Context, v *view) error {
	for doc, err := range v.snap.Documents(ctx, userKey(e.company, ""), "") {
		if err != nil {
			return err
		}
		var d userDoc
		if err := decode(doc, &d); err != nil {
			return err
		}
		if _, _, id := splitKey(doc.Key); d.Erasure == "" {
			e.names.namesakes = append(e.names.namesakes, e.names.resembling(id, d.Created, d.aliases())...)
		}
	}
	return nil
}

// dropNames deletes the saved aliases, and the failed sign-ins of addresses that nobody has now.
func (e *erasure) dropNames(ctx context.Context) error {
	return e.rewrite(ctx, e.aliasPrefix(), func(v *view, doc store.Document) ([]store.DocumentUpdate, error) {
		var a alias
		if err := decode(doc, &a); err != nil {
			return nil, err
		}
		updates := []store.DocumentUpdate{drop(doc.Key)}
		_, used, err := v.snap.Document(emailKey(a.Text))
		if !used && strings.Contains(a.Text, "@") {
			updates = append(updates, drop(attemptsKey(a.Text)))
		}
		return updates, err
	})
}
