package pembaapi_test

import (
	"log/slog"
	"regexp"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

func TestDeleteIsLogged(t *testing.T) {
	h := servertest.Start(t, func(c *server.Config) { c.Limits.Delete = 6 })
	h.Logs.Level.Set(slog.LevelInfo)
	h.WriteSchema(servertest.OwnedSchema)
	h.Write(servertest.OwnedDocuments(4)...)
	if _, err := h.DeleteAll(t.Context()); err != nil {
		t.Fatal(err)
	}
	if !regexp.MustCompile(`DeleteRelationships .* revision=\d+ deleted=12 first_revision=\d+ filter=document:`).MatchString(h.Logs.Text()) {
		t.Errorf("the log does not describe the delete:\n%s", h.Logs.Text())
	}
}

func TestUndoRefusesOtherData(t *testing.T) {
	h := servertest.Start(t, func(c *server.Config) { c.Reserved = &server.Reserved{Schema: servertest.OwnedSchema} })
	h.WriteSchema(servertest.OwnedSchema)
	owner, err := engine.ParseRelationship("document:a#owner@user:ana")
	if err != nil {
		t.Fatal(err)
	}
	moved := owner
	moved.Resource.ID = "b"
	for want, tx := range map[string]store.Transaction{
		`relationships of "document"`: {Updates: []store.Update{{Op: store.Touch, Relationship: owner}}},
		"it changed documents":        {Documents: []store.DocumentUpdate{{Key: "a", Class: store.ClassOpen, Value: []byte("1")}}},
		"it moved relationships":      {Updates: []store.Update{{Op: store.Touch, Relationship: moved}}, Metadata: map[string]any{"pemba-move": "owner"}},
		"no matching changes":         {Documents: []store.DocumentUpdate{{Key: "b", Class: store.ClassSealed, Value: []byte("1")}}},
	} {
		written, err := h.Replica.Propose(t.Context(), replica.Proposal{Tx: tx})
		if err != nil {
			t.Fatal(err)
		}
		_, _, err = h.Call(t.Context(), "Undo", &pembav1.UndoRequest{
			Selection: &pembav1.UndoSelection{Revisions: []*pembav1.RevisionRange{{First: uint64(written.Revision)}}},
		})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	list, err := pembav1.NewChangeServiceClient(h.Conn).ListChanges(t.Context(), &pembav1.ListChangesRequest{})
	if err != nil || len(list.Changes) != 4 {
		t.Fatalf("got %v and %v, want all but the sealed document", list, err)
	}
	for _, c := range list.Changes {
		if c.UndoRefusal == "" {
			t.Errorf("listed as undoable: %v", c)
		}
	}
}
