package portal

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"reflect"
	"slices"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// Clients may name a call (Caller.IdempotencyKey), so that they can repeat it if they do not
// know whether it succeeded. The transaction of the call also writes a document that
// remembers its result. A repetition on any member finds this document before it plans
// anything, or fails to write its own and finds it then. It returns the first answer and
// changes nothing. Calls that were refused or changed nothing are not remembered, and are
// judged again.
//
// The retry keys of the replicated log do not suffice: if a request is planned again, it
// becomes another transaction, and this must be possible under the same name.

// repeatPrefix begins the keys of the documents that remember named calls.
const repeatPrefix = DocumentPrefix + "repeat/"

// repeatTime is how long a named call is remembered at least.
const repeatTime = 10 * time.Minute

type repeatDoc struct {
	Request string          `json:"request,omitempty"` // identifies the request, see Asked
	Company string          `json:"company,omitempty"` // whose audit log has the record
	Answer  json.RawMessage `json:"answer,omitempty"`  // the answer without Written
	At      time.Time       `json:"at"`

	Effects []*portalv1.Effect `json:"effects,omitempty"` // of Written

	// Report is made again for each repetition. Effects then begin with the notice that it is
	// missing.
	Report *reportScope `json:"report,omitempty"`
}

// Asked adds the identity of its request to the context of a call, because a retry key is
// valid for one request only. Requests may contain passwords: what is stored is a hash
// that reveals nothing without the retry key.
func Asked(ctx context.Context, method string, request proto.Message) (context.Context, error) {
	if CallerOf(ctx).IdempotencyKey == "" { // every check passes here, so nothing is allocated yet
		return ctx, nil
	}
	c := *CallerOf(ctx)
	text, err := proto.MarshalOptions{Deterministic: true}.Marshal(request)
	if err != nil {
		return ctx, fmt.Errorf("encoding the request of %s: %w", method, err)
	}
	sum := hmac.New(sha256.New, []byte(c.IdempotencyKey))
	_, _ = io.WriteString(sum, method+"\x00") // writing to a hash never fails
	_, _ = sum.Write(text)
	c.Request = base64.RawStdEncoding.EncodeToString(sum.Sum(nil))
	return WithCaller(ctx, &c), nil
}

// step returns the context for one of several transactions of a call. Each is remembered
// separately.
func step(ctx context.Context, name string) context.Context {
	c := *CallerOf(ctx)
	if c.IdempotencyKey != "" {
		c.IdempotencyKey += "\x00" + name
	}
	return WithCaller(ctx, &c)
}

// repeatKey returns the key of the document that remembers a named call; "" if the call
// has no name, or an anonymous caller, who cannot be told apart from others.
func (c *Caller) repeatKey() string {
	if c.IdempotencyKey == "" || c.id() == "" {
		return ""
	}
	sum := sha256.Sum256([]byte(c.actor() + "\x00" + c.IdempotencyKey))
	return repeatPrefix + hex.EncodeToString(sum[:])
}

// repeated is what an earlier call of the same name did.
type repeated struct {
	repeatDoc
	version store.Revision // at which it was done; 0: there was no such call
}

// same reports whether the earlier call had the same request.
func (r *repeated) same(c *Caller) bool { return r.version != 0 && r.Request == c.Request }

// repeated looks up the earlier call of the same name.
func (v *view) repeated() (*repeated, error) {
	r := &repeated{}
	key := v.caller.repeatKey()
	if key == "" {
		return r, nil
	}
	var err error
	r.version, err = v.document(key, &r.repeatDoc)
	return r, err
}

// answered returns the first answer again, and fills in answer unless it is nil.
func (v *view) answered(ctx context.Context, r *repeated, answer any) (*portalv1.Written, error) {
	if answer != nil && r.Answer != nil {
		reflect.ValueOf(answer).Elem().SetZero() // a plan may have filled it in before the first call overtook it
		if err := json.Unmarshal(r.Answer, answer); err != nil {
			return nil, fmt.Errorf("decoding the stored response: %w", err)
		}
	}
	done := &portalv1.Written{WrittenAt: &v1.ZedToken{Token: v.portal.replica.Token(r.version)}, Effects: r.Effects}
	if r.Report != nil {
		planned := slices.DeleteFunc(r.Effects, func(e *portalv1.Effect) bool { return e.Kind == reportMissing })
		done.Effects = v.resultEffects(ctx, r.Report, r.version, planned)
	}
	var err error
	done.Audit, err = v.recordOf(r.Company, r.version)
	return done, err
}

// planRemember adds the document that remembers a named call and its answer (nil: none). It
// refuses the call if the name was used for another request.
func (v *view) planRemember(a *action, before *repeated, answer any) error {
	key := v.caller.repeatKey()
	if key == "" {
		return nil
	}
	if before.version != 0 {
		return &replica.RetryMismatchError{Key: v.caller.IdempotencyKey}
	}
	d := repeatDoc{Request: v.caller.Request, Company: a.company, At: v.engine.Now, Effects: a.effects, Report: a.report}
	if d.Report != nil {
		d.Effects = withoutReport(d.Effects)
	}
	if d.Company == "" {
		d.Company = v.caller.Company
	}
	if answer != nil {
		var err error
		if d.Answer, err = json.Marshal(answer); err != nil {
			return fmt.Errorf("encoding the response: %w", err)
		}
	}
	a.document(at(0, putSealed(key, d)))
	return nil
}

// repeats returns the result of the earlier call of the same name, nil if there was none.
// It is for calls that do something before they plan.
func (p *Portal) repeats(ctx context.Context) (*portalv1.Written, error) {
	if CallerOf(ctx).repeatKey() == "" {
		return nil, nil
	}
	v, err := p.newest(ctx)
	if err != nil {
		return nil, err
	}
	defer v.close()
	r, err := v.repeated()
	if err != nil || !r.same(v.caller) {
		return nil, err
	}
	return v.answered(ctx, r, nil)
}

// created is the answer of calls that create something.
type created struct {
	ID string `json:"id"`
}

// errOnce refuses the repetition of a call whose first answer contained a secret.
func errOnce(what string) error {
	return conflict("%s was created by an earlier attempt of this request, whose response contained the only copy of its secret; create another one", what)
}
