package portal

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// Results of recorded actions.
const (
	resultAllowed = "allowed"
	resultRefused = "refused"
)

// portalActor is the name of the actor in records of what the portal does by itself.
const portalActor = "Pemba"

// entryDoc is one entry of an audit log. Its number, revision, time and the hash of the
// entry before it are added when the replicated log is applied.
type entryDoc struct {
	Action     string           `json:"action"`
	Actor      string           `json:"actor,omitempty"` // id of a user, "key:NAME" or "scim_token:ID"; empty: anonymous
	ActorName  string           `json:"actor_name,omitempty"`
	ActorEmail string           `json:"actor_email,omitempty"`
	Target     string           `json:"target,omitempty"`
	TargetName string           `json:"target_name,omitempty"`
	Service    string           `json:"service,omitempty"`
	Result     string           `json:"result"`
	Sentence   string           `json:"sentence,omitempty"`
	Permission string           `json:"permission,omitempty"`
	Reason     string           `json:"reason,omitempty"`
	Address    string           `json:"address,omitempty"`
	Agent      string           `json:"agent,omitempty"`
	RequestID  string           `json:"request_id,omitempty"`
	Before     json.RawMessage  `json:"before,omitempty"`
	After      json.RawMessage  `json:"after,omitempty"`
	Why        []*portalv1.Step `json:"why,omitempty"`
	Repeated   int              `json:"repeated,omitempty"` // how many of the same kind this entry stands for; 0: only itself

	read store.Revision // at which the names were read
}

// maxOrigin limits the address, program and request id that a client sends, in bytes
// each.
const maxOrigin = 300

// entry begins the audit record of an action by the caller.
func (v *view) entry(action, target, called string) *entryDoc {
	c := v.caller
	e := &entryDoc{
		Action: action, Target: target, TargetName: called, read: v.snap.Revision(),
		Actor: c.User, Address: cutText(c.Address, maxOrigin), Agent: cutText(c.Agent, maxOrigin), RequestID: cutText(c.RequestID, maxOrigin),
	}
	if c.User != "" {
		var d userDoc
		if _, err := v.document(userKey(c.Company, c.User), &d); err == nil {
			e.ActorName = d.name()
			e.ActorEmail = d.Email
		}
	} else if c.Scim != "" {
		e.Actor = c.id()
		e.ActorName = v.called(scimToken(c.Scim))
	} else if c.Operator != "" {
		e.Actor = "key:" + c.Operator
		e.ActorName = "the operator " + c.Operator
	}
	return e
}

// chained returns the entry in the form that a transaction appends to a company's log.
func (e *entryDoc) chained(company string) (store.ChainRecord, error) {
	text, err := json.Marshal(e)
	if err != nil {
		return store.ChainRecord{}, fmt.Errorf("encoding an audit record: %w", err)
	}
	return store.ChainRecord{Chain: auditChain(company), Value: text}, nil
}

// refused notes that the caller was refused an action. It ignores errors that are not
// refusals.
func (p *Portal) refused(ctx context.Context, a *action, err error) {
	p.notes.refused(ctx, a, err)
}
