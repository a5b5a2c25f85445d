package modeler

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/servecmd/modeler/bpmn"
	"github.com/pemba-authz/pemba/internal/format/xmlfile"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// maxForm bounds what a browser sends, in bytes. It leaves room for the largest diagram
// that Pemba stores, converted to UTF-8 and with every byte escaped.
const maxForm = 13 << 20

// handler serves a user who is signed in. Calls to Pemba with ctx are made in their name.
type handler func(ctx context.Context, w http.ResponseWriter, r *http.Request, s *session) error

// signedIn lets in users who are signed in. It accepts a form only from the session that loaded
// it, because all tabs share the cookie, which may be another person's by now.
func (m *Modeler) signedIn(next handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		s := m.signIns.find(r)
		if s == nil {
			m.fail(w, r, nil, errSignedOut)
			return
		}
		r.Body = http.MaxBytesReader(w, r.Body, maxForm)
		if err := r.ParseForm(); err != nil {
			m.fail(w, r, s, status.Errorf(codes.InvalidArgument, "the form cannot be read: %v", err))
			return
		}
		if r.Method == http.MethodPost && r.PostForm.Get("session") != s.mark {
			m.fail(w, r, s, errOtherSession)
			return
		}
		ctx, err := s.as(r.Context())
		if err == nil {
			err = next(ctx, w, r, s)
		}
		if err != nil {
			m.fail(w, r, s, err)
		}
	}
}

// named is signedIn for what shows the user's name, which may have changed since the sign-in.
func (m *Modeler) named(next handler) http.HandlerFunc {
	return m.signedIn(func(ctx context.Context, w http.ResponseWriter, r *http.Request, s *session) (err error) {
		current := *s // other requests read s
		if current.name, err = m.pemba.name(ctx); err != nil {
			return err
		}
		return next(ctx, w, r, &current)
	})
}

// viewer tells an open page whose session the browser has now.
func viewer(_ context.Context, w http.ResponseWriter, _ *http.Request, s *session) error {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(s.person()) // fails only if the browser has left
	return nil
}

// models lists the models that the user may read and the published diagrams, the last
// changed first.
func (m *Modeler) models(ctx context.Context, w http.ResponseWriter, r *http.Request, s *session) error {
	search := strings.TrimSpace(r.Form.Get("search"))
	models, err := m.pemba.models(ctx, s.user)
	if err != nil {
		return err
	}
	models = slices.DeleteFunc(models, func(c card) bool {
		return !strings.Contains(strings.ToLower(c.Name), strings.ToLower(search))
	})
	slices.SortFunc(models, func(a, b card) int { return b.Latest.GetChangedAt().AsTime().Compare(a.Latest.GetChangedAt().AsTime()) })
	published, err := m.pemba.published(ctx, search)
	if err != nil {
		return err
	}
	m.show(w, "models.html", http.StatusOK, page{Title: "Models", Person: s.person(), Data: map[string]any{
		"Search": search, "Models": models, "Published": published,
	}})
	return nil
}

// model shows a model with the diagrams that the user may see.
func (m *Modeler) model(ctx context.Context, w http.ResponseWriter, r *http.Request, s *session) error {
	model, diagrams, err := m.pemba.model(ctx, r.PathValue("model"))
	if err != nil {
		return err
	}
	m.show(w, "model.html", http.StatusOK, page{Title: model.Name, Person: s.person(), Data: map[string]any{
		"Model": model, "Diagrams": diagrams,
	}})
	return nil
}

// create makes a diagram and opens it for editing.
func (m *Modeler) create(ctx context.Context, w http.ResponseWriter, r *http.Request, _ *session) error {
	name := r.PostForm.Get("name")
	id, err := m.pemba.create(ctx, r.PathValue("model"), name, bpmn.From(name, ""), r.PostForm.Get("form"))
	if err != nil {
		return err
	}
	http.Redirect(w, r, "/diagrams/"+id, http.StatusSeeOther)
	return nil
}

// diagram shows a diagram, with a button for each thing that the user may do.
func (m *Modeler) diagram(ctx context.Context, w http.ResponseWriter, r *http.Request, s *session) error {
	got, err := m.pemba.diagram(ctx, r.PathValue("diagram"))
	if err != nil {
		return err
	}
	d := got.Diagram
	file, err := fileOf(got)
	if err != nil {
		return err
	}
	may, err := m.pemba.may(ctx, s.user, "diagram", d.Id, "check_out", "force_check_in", "save", "comment", "publish", "unpublish")
	if err != nil {
		return err
	}
	restricted := false // an editor is told why this diagram is an exception
	if d.RequiresPublish {
		onModel, err := m.pemba.may(ctx, s.user, "model", d.WorkspaceId, "edit")
		if err != nil {
			return err
		}
		restricted = onModel["edit"]
	}
	var comments []*portalv1.Comment
	if may["comment"] {
		if comments, err = m.pemba.commentsOf(ctx, d.Id); err != nil {
			return err
		}
	}
	m.show(w, "diagram.html", http.StatusOK, page{Title: d.Name, Person: s.person(), Note: actions[r.Form.Get("done")].done, Data: map[string]any{
		"Diagram": d, "BPMN": file, "Shown": mark(got.Content), "Comments": comments,
		"May": may, "Restricted": restricted, "User": s.user, "Mine": d.GetCheckedOutBy().GetId() == s.user,
	}})
	return nil
}

// bpmnFile is a diagram as the script of its page gets it.
type bpmnFile struct {
	XML      string `json:"xml"`
	Encoding string `json:"encoding,omitempty"`
	Original []byte `json:"original,omitempty"` // for downloads, because browsers encode only UTF-8
}

func fileOf(d *portalv1.GetDiagramResponse) (f bpmnFile, err error) {
	f.XML = bpmn.From(d.Diagram.Name, d.Content)
	if d.Encoding != "" && f.XML == d.Content {
		f.Encoding = d.Encoding
		f.Original, err = xmlfile.Encode(d.Content, d.Encoding)
	}
	return f, err
}

// preview draws the picture on the card of a diagram.
func (m *Modeler) preview(ctx context.Context, w http.ResponseWriter, r *http.Request, _ *session) error {
	got, err := m.pemba.diagram(ctx, r.PathValue("diagram"))
	if err != nil {
		return err
	}
	w.Header().Set("Content-Type", "image/svg+xml")
	_, _ = io.WriteString(w, bpmn.Preview(bpmn.From(got.Diagram.Name, got.Content))) // fails only if the browser has left
	return nil
}

// act does what a button says. Content that comes with it is saved first, so that users
// publish or check in what they see. The header Saved then has the content's mark, even
// if the action is refused.
func (m *Modeler) act(ctx context.Context, w http.ResponseWriter, r *http.Request, _ *session) error {
	id, name := r.PathValue("diagram"), r.PathValue("action")
	action, ok := actions[name]
	if !ok {
		return status.Errorf(codes.InvalidArgument, "there is no action %.40q", name)
	}
	if r.PostForm.Has("content") {
		if err := actions["save"].do(ctx, m.pemba, id, r.PostForm); err != nil {
			return err
		}
		w.Header().Set("Saved", mark(r.PostForm.Get("content")))
	}
	if name != "save" {
		if err := action.do(ctx, m.pemba, id, r.PostForm); err != nil {
			return err
		}
	}
	if !byScript(r) {
		http.Redirect(w, r, "/diagrams/"+url.PathEscape(id)+"?done="+name, http.StatusSeeOther)
	}
	return nil
}
