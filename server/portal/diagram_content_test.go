package portal

import (
	"crypto/rand"
	"strings"
	"testing"

	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// TestLargeDiagrams stores content that is larger than a document, up to both limits.
func TestLargeDiagrams(t *testing.T) {
	t.Parallel()
	o := newOffice(t)
	s, model := &diagramService{Portal: o.Portal}, o.workspace("eli", "acme-modeler")
	var noise strings.Builder
	for noise.Len() < 60_000 {
		noise.WriteString(rand.Text())
	}
	largest := strings.Repeat("<ä>", maxContent/4)
	for content, refusal := range map[string]string{
		largest: "", noise.String()[:50_000]: "", largest + "x": "at most 262144", noise.String(): "when compressed",
	} {
		made, err := s.CreateDiagram(o.as("eli"), &portalv1.CreateDiagramRequest{WorkspaceId: model, Name: "Large", Content: content})
		if refusal != "" {
			if err == nil || !strings.Contains(err.Error(), refusal) {
				t.Errorf("%d bytes: %v, want %q", len(content), err, refusal)
			}
			continue
		}
		done(t, err)
		got, err := s.GetDiagram(o.as("eli"), &portalv1.GetDiagramRequest{Id: made.Diagram.Id})
		if err != nil || got.Content != content {
			t.Errorf("%d bytes come back as %d: %v", len(content), len(got.GetContent()), err)
		}
	}
}
