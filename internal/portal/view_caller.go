package portal

import (
	"context"
	"net/http"
	"time"

	"github.com/pemba-authz/pemba/engine"
)

// Caller is who makes a call, as established by the server. The zero Caller is anonymous.
type Caller struct {
	User    string // id of a person; "" for other callers
	Company string // of the person
	Session string // id of the session or machine token; "": neither
	Machine bool   // Session is a machine token, not a session in a browser
	Service string // id of the service that acts for the person with its token; "": they act themselves

	// Scim is the id of the SCIM token with which the company's directory calls, instead
	// of a person; "" for other callers.
	Scim string

	Methods []string // how they proved who they are when the session began, in the words of RFC 8176: "pwd", "otp"

	Since   time.Time // when the session began
	Expires time.Time // when it ends at the latest

	// Operator is the name of an operator who uses an API key instead of signing in as a
	// person. Role is the role of the key, and Admin whether it is admin.
	Operator string
	Role     string
	Admin    bool
	Proof    string // for sessions begun with a key: shows whether the key still exists

	Address        string // network address of the client, without port
	Agent          string // the client program, as it names itself
	RequestID      string
	AtLeast        string // token of a revision that reads must have reached; "": the last committed one
	IdempotencyKey string // name of the call, so that it can be repeated safely; "": none
	Request        string // identifies the request of a named call, see Asked
}

type callerKey struct{}

// WithCaller returns a context for calls by this caller.
func WithCaller(ctx context.Context, c *Caller) context.Context {
	return context.WithValue(ctx, callerKey{}, c)
}

// CallerOf returns who makes the call of a context, an anonymous Caller if it has none.
func CallerOf(ctx context.Context) *Caller {
	if c, ok := ctx.Value(callerKey{}).(*Caller); ok {
		return c
	}
	return &Caller{}
}

// further returns the context for transactions after the first one of a call. Only the
// first one is remembered under the call's name.
func further(ctx context.Context) context.Context {
	c := *CallerOf(ctx)
	c.IdempotencyKey = ""
	return WithCaller(ctx, &c)
}

// WithRequest returns an HTTP request with this caller.
func WithRequest(r *http.Request, c *Caller) *http.Request {
	return r.WithContext(WithCaller(r.Context(), c))
}

// id identifies the caller in audit logs: the id of a user, "key:" and the name of an
// operator, "scim_token:" and its id, or "".
func (c *Caller) id() string {
	switch {
	case c.Scim != "":
		return scimToken(c.Scim).String()
	case c.User == "" && c.Operator != "":
		return "key:" + c.Operator
	}
	return c.User
}

// known reports whether the caller belongs to a company, and so can have permissions.
func (c *Caller) known() bool { return c.User != "" || c.Scim != "" }

// subject returns the caller as a subject of the schema.
func (c *Caller) subject() engine.Subject {
	if c.Scim != "" {
		return subject(scimToken(c.Scim), "")
	}
	return subject(user(c.User), "")
}

// actor identifies the caller in the metadata of a revision.
func (c *Caller) actor() string {
	switch {
	case c.Scim != "":
		return c.id()
	case c.User != "":
		return "user:" + c.User
	case c.Operator != "":
		return "key:" + c.Operator
	}
	return "portal"
}

// Objects of the portal's schema.
func user(id string) engine.Object          { return engine.Object{Type: "user", ID: id} }
func company(id string) engine.Object       { return engine.Object{Type: "company", ID: id} }
func subscription(id string) engine.Object  { return engine.Object{Type: "subscription", ID: id} }
func group(id string) engine.Object         { return engine.Object{Type: "group", ID: id} }
func jobTitle(id string) engine.Object      { return engine.Object{Type: "job_title", ID: id} }
func scimToken(id string) engine.Object     { return engine.Object{Type: "scim_token", ID: id} }
func serviceObject(id string) engine.Object { return engine.Object{Type: "service", ID: id} }
func diagram(id string) engine.Object       { return engine.Object{Type: "diagram", ID: id} }

// installation is the only object of its type. Operators have their roles on it.
var installation = engine.Object{Type: "installation", ID: "this"}

// everybody is the wildcard subject that turns a switch on.
var everybody = engine.Subject{Object: engine.Object{Type: "user", ID: engine.Wildcard}}

// subject returns an object as a subject, with a relation or "".
func subject(o engine.Object, relation string) engine.Subject {
	return engine.Subject{Object: o, Relation: relation}
}
