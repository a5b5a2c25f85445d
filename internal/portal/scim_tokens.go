package portal

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// scimService is pemba.portal.v1.ScimService: the tokens by which a company's own
// directory calls. What it then does is in scim_people.go and scim_groups.go.
type scimService struct {
	portalv1.UnimplementedScimServiceServer
	*Portal
}

const (
	maxScimTokens = 20 // of a company
	scimNoteEvery = time.Hour
	scimPrefix    = "pemba_scim_" // prefix of the tokens
)

// ScimPath is where SCIM is served.
const ScimPath = "/scim/v2"

func scimTokenKey(company, id string) string { return companyPrefix(company) + "scim-token/" + id }
func scimSeenKey(company, id string) string  { return companyPrefix(company) + "scim-seen/" + id }

// scimSecretKey is the key of a token. Only the token's hash is stored.
func scimSecretKey(id string) string { return DocumentPrefix + "scim-secret/" + id }

// scimTokenDoc is a token. Its permissions come from a relationship of the company.
type scimTokenDoc struct {
	Name          string    `json:"name"`
	Successor     string    `json:"successor"` // id of the administrator who takes over the roles that only a leaver has
	NoInvitations bool      `json:"no_invitations,omitempty"`
	NewDirectory  bool      `json:"new_directory,omitempty"` // see guardIdentity
	Created       time.Time `json:"created"`
	Creator       string    `json:"creator,omitempty"` // id of a user; see scimCreator
}

type scimSecretDoc struct {
	Company string `json:"company"`
	Hash    string `json:"hash"`
}

// ListScimTokens returns the tokens of the company by name.
func (s *scimService) ListScimTokens(ctx context.Context, _ *portalv1.ListScimTokensRequest) (*portalv1.ListScimTokensResponse, error) {
	v, err := s.read(ctx)
	if err != nil {
		return nil, err
	}
	defer v.close()
	if err := v.reads(ctx, "scim.token.list", permissionOn{v.company(), "manage_identity_providers"}); err != nil {
		return nil, err
	}
	resp := &portalv1.ListScimTokensResponse{Url: s.scimURL(), ReadAt: v.token()}
	ids, err := v.validScimTokens(ctx, nil)
	if err != nil {
		return nil, err
	}
	for _, id := range ids {
		t, err := v.scimToken(ctx, id)
		if err != nil {
			return nil, err
		}
		resp.Tokens = append(resp.Tokens, t)
	}
	slices.SortFunc(resp.Tokens, func(a, b *portalv1.ScimToken) int {
		return strings.Compare(strings.ToLower(a.Name)+"\n"+a.Id, strings.ToLower(b.Name)+"\n"+b.Id)
	})
	return resp, nil
}

func (p *Portal) scimURL() string { return p.publicURL() + ScimPath }

// scimTokens returns the ids of the tokens of the caller's company.
func (v *view) scimTokens() ([]string, error) {
	return collect(v.subjects(v.company(), "scim_token", "scim_token", ""))
}

// scimToken is a token of the caller's company as it is answered.
func (v *view) scimToken(ctx context.Context, id string) (*portalv1.ScimToken, error) {
	d, err := v.validScimToken(ctx, id)
	if err != nil {
		return nil, err
	}
	creator, err := v.someone(d.Creator)
	if err != nil {
		return nil, err
	}
	successor, err := v.someone(d.Successor)
	if err != nil {
		return nil, err
	}
	t := &portalv1.ScimToken{Id: id, Name: d.Name, Creator: creator, Successor: successor, NoInvitations: d.NoInvitations, CreatedAt: timestamppb.New(d.Created)}
	var seen seenDoc
	if version, err := v.document(scimSeenKey(v.caller.Company, id), &seen); err != nil || version == 0 {
		return t, err
	}
	t.SeenAt = timestamppb.New(seen.At)
	return t, nil
}

// CreateScimToken makes a token.
func (s *scimService) CreateScimToken(ctx context.Context, r *portalv1.CreateScimTokenRequest) (*portalv1.CreateScimTokenResponse, error) {
	name, err := line("name", r.Name, 1, maxName)
	if err != nil {
		return nil, err
	}
	id, secret := newID(), strings.ToLower(rand.Text())
	written, err := s.answer(ctx, nil, func(v *view, a *action) error {
		a.target = scimToken(id)
		a.called = name
		a.sentence = fmt.Sprintf("created the SCIM token “%s”", name)
		if err := v.begin(ctx, a, "scim.token.create", v.company(), "manage_identity_providers"); err != nil {
			return err
		}
		if _, err := v.mayIssue(ctx, a); err != nil {
			return err
		}
		all, err := v.validScimTokens(ctx, a)
		if err != nil {
			return err
		}
		if len(all) >= maxScimTokens {
			return ruleViolation("17", "the company has %d SCIM tokens, which is the limit; revoke one that is not used", len(all))
		}
		d := scimTokenDoc{Name: name, Successor: r.Successor, NoInvitations: r.NoInvitations, NewDirectory: r.NewDirectory, Created: v.engine.Now, Creator: v.caller.User}
		if d.Successor == "" {
			d.Successor = v.caller.User
		}
		if err := v.requireAdminSuccessor(a, d.Successor); err != nil {
			return err
		}
		a.after = d
		a.relation(store.Create, v.company(), "scim_token", subject(scimToken(id), ""))
		a.document(at(0, put(scimTokenKey(v.caller.Company, id), d)), at(0, putSealed(scimSecretKey(id), scimSecretDoc{v.caller.Company, hashSecret(secret)})))
		return nil
	})
	if err != nil {
		return nil, err
	}
	if written.again {
		return nil, errOnce("the SCIM token “" + name + "”")
	}
	v, err := s.newest(ctx)
	if err != nil {
		return nil, err
	}
	defer v.close()
	t, err := v.scimToken(ctx, id)
	return &portalv1.CreateScimTokenResponse{Token: t, Secret: scimPrefix + id + "_" + secret, Url: s.scimURL(), WrittenAt: written.WrittenAt}, err
}

// requireAdminSuccessor refuses a successor who is not an active administrator.
func (v *view) requireAdminSuccessor(a *action, id string) error {
	if err := v.exists("successor", "user", id, userKey(v.caller.Company, id)); err != nil {
		return err
	}
	admin, err := v.has(v.company(), "administrator", subject(user(id), ""))
	if err != nil {
		return err
	}
	active, err := v.active(id)
	if err != nil {
		return err
	}
	if !admin || !active {
		return ruleViolation("12", "successor: %s is not an active administrator; name one who is", v.person(id))
	}
	a.requirePermission(id, v.company(), "admin", true)
	return nil
}

// RevokeScimToken ends a token.
func (s *scimService) RevokeScimToken(ctx context.Context, r *portalv1.RevokeScimTokenRequest) (*portalv1.Written, error) {
	return s.act(ctx, func(v *view, a *action) error {
		a.target = scimToken(r.Id)
		if err := v.begin(ctx, a, "scim.token.revoke", v.company(), "manage_identity_providers"); err != nil {
			return err
		}
		if err := engine.CheckObjectID(r.Id); err != nil {
			return invalid("id", "%v", err)
		}
		of := v.caller.Company
		var d scimTokenDoc
		version, err := v.document(scimTokenKey(of, r.Id), &d)
		if err != nil {
			return err
		}
		if version == 0 {
			return notFound("SCIM token", r.Id)
		}
		a.called = d.Name
		a.before = d
		a.sentence = fmt.Sprintf("revoked the SCIM token “%s”", d.Name)
		a.requireVersion(scimTokenKey(of, r.Id), version)
		v.deleteScimToken(a, r.Id)
		return nil
	})
}

func (v *view) deleteScimToken(a *action, id string) {
	a.relation(store.Delete, v.company(), "scim_token", subject(scimToken(id), ""))
	a.document(drop(scimTokenKey(v.caller.Company, id)), drop(scimSecretKey(id)), drop(scimSeenKey(v.caller.Company, id)))
}

// errScimToken is the answer to every token that does not work, whatever the reason.
var errScimToken = &Error{Code: NotSignedIn, Msg: "the SCIM token is missing, wrong or revoked: an administrator can create one in Settings"}

// ScimCaller returns the directory that a bearer token belongs to, or a *Error. The
// caller must fill in the fields that describe the request.
func (p *Portal) ScimCaller(ctx context.Context, token string) (*Caller, error) {
	id, secret, ok := strings.Cut(strings.TrimPrefix(token, scimPrefix), "_")
	if !ok || !strings.HasPrefix(token, scimPrefix) || engine.CheckObjectID(id) != nil {
		return nil, errScimToken
	}
	v, err := p.acknowledged(ctx)
	if err != nil {
		return nil, err
	}
	defer v.close()
	var d scimSecretDoc
	version, err := v.document(scimSecretKey(id), &d)
	if err != nil {
		return nil, err
	}
	if version == 0 || subtle.ConstantTimeCompare([]byte(d.Hash), []byte(hashSecret(secret))) != 1 {
		return nil, errScimToken
	}
	if _, err := v.within(d.Company).validScimToken(ctx, id); err != nil {
		return nil, err
	}
	return &Caller{Scim: id, Company: d.Company}, v.noteScim(ctx, d.Company, id, version)
}

// noteScim records about once an hour that a token is in use, unless it was revoked
// meanwhile.
func (v *view) noteScim(ctx context.Context, company, id string, token store.Revision) error {
	var seen seenDoc
	version, err := v.document(scimSeenKey(company, id), &seen)
	if err != nil || v.engine.Now.Sub(seen.At) < scimNoteEvery {
		return err
	}
	_, err = v.portal.replica.Propose(ctx, replica.Proposal{Tx: store.Transaction{
		Actor: "portal", DocumentPreconditions: []store.DocumentPrecondition{{Key: scimSecretKey(id), Version: token}},
		Documents: []store.DocumentUpdate{at(version, put(scimSeenKey(company, id), seenDoc{At: v.engine.Now}))},
	}})
	if err != nil && !overtaken(err) { // the record can wait: reading works without a leader
		v.portal.log.Warn("the last-used time of a SCIM token could not be recorded", "error", err)
	}
	return nil
}
