package spicedb

import (
	"strings"

	materialize "github.com/authzed/authzed-go/proto/authzed/api/materialize/v0"
	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/backend/permsets"
)

// The starting key of a cursor is the last row, "document:plan#view@user:ana", and its index counts
// the rows of that object so far. At revisions from before cluster version 10, the key is only the
// object, and a page skips that many of its rows.

// setLister sends the rows of one call. It holds each back until the next is known,
// since the very last one of all says so.
type setLister struct {
	view  *permsets.View
	limit uint32
	sent  uint32
	held  *materialize.LookupPermissionSetsResponse
	out   grpc.ServerStreamingServer[materialize.LookupPermissionSetsResponse]
}

func (l *setLister) list(cursor *materialize.Cursor) error {
	token := apiconv.FromToken(l.view.Token())
	set, subject, err := parseStartingKey(cursor.GetStartingKey())
	if err != nil {
		return err
	}
	withheld := withheldIn(l.view)
	object := set.Object
	var index uint32
	if set.Relation != "" {
		index = cursor.StartingIndex
	}
	for row, err := range l.view.RowsAfter(l.out.Context(), set, subject) {
		if err != nil {
			return err
		}
		if row.State != engine.Yes || row.HasExceptions || withheld.has(row.Subject.Object) {
			continue
		}
		if row.Set.Object != object {
			object = row.Set.Object
			index = 0
		}
		index++
		if object == set.Object && index <= cursor.GetStartingIndex() {
			continue
		}
		if err := l.flush(); err != nil || l.sent == l.limit {
			return err
		}
		l.held = &materialize.LookupPermissionSetsResponse{Change: addition(&row, token), Cursor: &materialize.Cursor{
			Limit: l.limit, Token: token, StartingKey: l.startingKey(&row), StartingIndex: index,
		}}
	}
	if l.held != nil {
		l.held.Cursor.CompletedMembers = true
	}
	return l.flush()
}

func addition(row *engine.SetRow, token *v1.ZedToken) *materialize.PermissionSetChange {
	if row.Subject.Relation == "" {
		return memberChange(engine.MemberRow{Set: row.Set, Member: row.Subject.Object}, true, token)
	}
	return linkChange(engine.LinkRow{Parent: row.Set, Child: row.Subject}, true, token)
}

func (l *setLister) flush() error {
	if l.held == nil {
		return nil
	}
	held := l.held
	l.held = nil
	l.sent++
	return l.out.Send(held)
}

func (l *setLister) startingKey(row *engine.SetRow) string {
	if !l.view.ResumesAtRows() {
		return row.Set.Object.String()
	}
	return row.Set.String() + "@" + strings.TrimSuffix(row.Subject.String(), "#")
}

// parseStartingKey returns a set without a relation for a key that is only an object.
func parseStartingKey(key string) (set, subject engine.SetRef, err error) {
	if key == "" {
		return set, subject, nil
	}
	setText, subjectText, isRow := strings.Cut(key, "@")
	set = parseSetRef(setText)
	subject = parseSetRef(subjectText)
	if set.Object.ID == "" || isRow != (set.Relation != "") || (isRow && subject.Object.ID == "") {
		return set, subject, apiconv.InvalidCursor("the starting key of the cursor does not name an object or a row; pass the cursor exactly as received")
	}
	return set, subject, nil
}

func parseSetRef(text string) engine.SetRef {
	object, relation, _ := strings.Cut(text, "#")
	typeName, id, _ := strings.Cut(object, ":")
	return engine.SetRef{Object: engine.Object{Type: typeName, ID: id}, Relation: relation}
}
