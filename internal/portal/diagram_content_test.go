package portal

import (
	"encoding/json"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// TestLargeDiagrams saves contents of many documents over each other, and leaves none behind.
func TestLargeDiagrams(t *testing.T) {
	t.Parallel()
	o := newOffice(t)
	s, id := &diagramService{Portal: o.Portal}, o.diagram("eli", o.workspace("eli", "acme-modeler"))
	_, err := s.CheckOut(o.as("eli"), &portalv1.CheckOutRequest{Id: id})
	done(t, err)
	noise, random := make([]byte, maxContent), rand.New(rand.NewPCG(1, 1))
	for i := range noise {
		noise[i] = byte(random.IntN(128))
	}
	for _, c := range []struct{ content, encoding, refusal string }{
		{string(noise), "", ""},
		{string(noise) + "x", "", "at most 2097152"},
		{strings.Repeat("ä", maxContent), "windows-1252", ""},
		{"\ufeff<a/>\r\n", "utf-16be", ""},
		{"あ", "windows-1252", "cannot represent"},
		{"a", "morse", "not supported"},
		{string(noise[:100_000]), "", ""},
	} {
		_, err := s.Save(o.as("eli"), &portalv1.SaveRequest{Id: id, Content: c.content, Encoding: c.encoding})
		if c.refusal != "" {
			if err == nil || !strings.Contains(err.Error(), c.refusal) {
				t.Errorf("%d bytes: %v, want %q", len(c.content), err, c.refusal)
			}
			continue
		}
		done(t, err)
		got, err := s.GetDiagram(o.as("eli"), &portalv1.GetDiagramRequest{Id: id})
		if err != nil || got.Content != c.content || got.Encoding != c.encoding {
			t.Errorf("%d bytes come back as %d in %q: %v", len(c.content), len(got.GetContent()), got.GetEncoding(), err)
		}
		if len(c.content) < maxPlain {
			o.leaves(t, "content/"+id+"/")
		}
	}
	_, err = s.DeleteDiagram(o.as("eli"), &portalv1.DeleteDiagramRequest{Id: id})
	done(t, err)
	o.leaves(t, "content/")
}

// TestDiagramsOfOneDocument reads the two stored forms of release 0.2.0.
func TestDiagramsOfOneDocument(t *testing.T) {
	t.Parallel()
	o := newOffice(t)
	id := o.diagram("eli", o.workspace("eli", "acme-modeler"))
	for _, stored := range []string{`{"text":"old"}`, `{"text":"","gzip":"H4sIAAAAAAACA8vPSQEA5dRdPwMAAAA="}`} {
		update := put(contentKey("acme", id), json.RawMessage(stored))
		_, err := o.replica.Propose(t.Context(), replica.Proposal{Tx: store.Transaction{Documents: []store.DocumentUpdate{update}}})
		done(t, err)
		got, err := (&diagramService{Portal: o.Portal}).GetDiagram(o.as("eli"), &portalv1.GetDiagramRequest{Id: id})
		if got.GetContent() != "old" {
			t.Errorf("%s is read as %q, %v", stored, got.GetContent(), err)
		}
	}
}
