package decisionlog

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"time"

	"github.com/pemba-authz/pemba/engine"
)

// line is a record in the form in which it is written. Do not rename or remove fields:
// people's searches use them.
type line struct {
	Time       time.Time `json:"time"`
	Node       string    `json:"node,omitempty"`
	Request    string    `json:"request_id,omitempty"`
	Caller     string    `json:"caller,omitempty"`
	Call       string    `json:"call"`
	Store      string    `json:"store,omitempty"`
	Model      string    `json:"model,omitempty"`
	Resource   string    `json:"resource"` // only the type for a lookup of resources
	Permission string    `json:"permission"`
	Subject    string    `json:"subject"` // only the type, and a relation if any, for a lookup of subjects
	Revision   uint64    `json:"revision"`
	Answer     string    `json:"answer,omitempty"` // allow, deny or conditional; "" for an error or a lookup
	Missing    []string  `json:"missing_context,omitempty"`
	Error      string    `json:"error,omitempty"`
	Results    *int      `json:"results,omitempty"` // only for a lookup
	MS         float64   `json:"ms"`
	Path       []string  `json:"path,omitempty"`
	Where      string    `json:"where,omitempty"`

	ContextualCount int      `json:"contextual_count,omitempty"`
	Contextual      []string `json:"contextual,omitempty"` // without caveat values, which may be private
}

// answers are the words for the answers, the same as on the command line.
var answers = map[engine.State]string{engine.No: "deny", engine.Yes: "allow", engine.Conditional: "conditional"}

func (l *Log) line(r *Record, paths bool) line {
	out := line{
		Time: r.Time.UTC(), Node: l.config.Node, Request: r.Request, Caller: r.Caller, Call: r.Call, Store: r.Store, Model: r.Model,
		Resource: l.hider.object(r.Resource), Permission: r.Permission, Subject: l.hider.subject(r.Subject),
		Revision: r.Revision, Missing: r.Missing, Error: r.Fault, MS: float64(r.Took.Nanoseconds()) / 1e6,
	}
	if l.hider != nil && r.Caller != "" {
		out.Caller = l.hider.hash(r.Caller)
	}
	switch {
	case r.lookup():
		out.Results = new(r.Results) // a pointer into r would move every record to the heap
	case r.Fault == "":
		out.Answer = answers[r.State]
	}
	if paths && r.Path != nil {
		for _, step := range r.Path() {
			out.Path = append(out.Path, l.hider.relationship(step))
		}
	}
	if r.Where != nil {
		out.Where = r.Where.Relation + "@" + l.hider.subject(r.Where.Subject)
	}
	out.ContextualCount = r.ContextualCount
	for _, contextual := range r.Contextual {
		text := l.hider.relationship(contextual)
		if t := contextual.Trait; t != nil && t.Caveat != "" {
			text += "[" + t.Caveat + "]"
		}
		if t := contextual.Trait; t != nil && !t.Expires.IsZero() {
			text += "[expiration:" + t.Expires.UTC().Format(time.RFC3339Nano) + "]"
		}
		out.Contextual = append(out.Contextual, text)
	}
	return out
}

// hider replaces the ids of some types by hashes. Equal ids have equal hashes on every
// node with the same key, but a hash does not reveal the id.
type hider struct {
	types []string
	key   []byte
}

func newHider(types []string, key []byte) *hider {
	return &hider{slices.Clone(types), slices.Clone(key)}
}

func (h *hider) hash(text string) string {
	mac := hmac.New(sha256.New, h.key)
	mac.Write([]byte(text))
	return "hmac-" + hex.EncodeToString(mac.Sum(nil)[:16])
}

// object returns the text of an object, or of a type without an id.
func (h *hider) object(o engine.Object) string {
	switch {
	case o.ID == "":
		return o.Type
	case h != nil && o.ID != engine.Wildcard && slices.Contains(h.types, o.Type):
		return o.Type + ":" + h.hash(o.Type+":"+o.ID)
	}
	return o.String()
}

func (h *hider) subject(s engine.Subject) string {
	if s.Relation == "" {
		return h.object(s.Object)
	}
	return h.object(s.Object) + "#" + s.Relation
}

func (h *hider) relationship(r engine.Relationship) string {
	return h.object(r.Resource) + "#" + r.Relation + "@" + h.subject(r.Subject)
}
