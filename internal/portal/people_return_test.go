package portal

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// reuse is a firm whose administrator John has every kind of credential.
type reuse struct {
	*firm
	clock *clock
	scim  context.Context
	john  string
}

const (
	johnsAddress    = "js@acme.example"
	johnsEverything = "password second_factor external_account administrator operator"
)

func newReuse(t *testing.T, externalID string, skew time.Duration) *reuse {
	r := &reuse{clock: &clock{at: time.Now()}}
	p := openWithSkew(t, r.clock.now, skew)
	r.firm = &firm{p, t, "acme", acme(t, p, "acme"), &peopleService{Portal: p}}
	r.scim = r.asDirectory()
	u, err := r.Directory().CreateUser(r.scim, DirectoryUser{UserName: johnsAddress, Email: johnsAddress, GivenName: "John", Surname: "Smith", ExternalID: externalID, Active: true})
	done(t, err)
	r.john = u.ID
	done(t, r.include(r.john))
	a := &action{}
	a.relation(store.Create, installation, "operator", subject(user(r.john), ""))
	a.document(linked(&authenticator{company: "acme", id: "okta"}, r.john, "subject")...)
	a.document(
		putSealed(authenticatorKey("acme", "okta"), authenticatorDoc{}),
		putSealed(passwordKey("acme", r.john), passwordDoc{Hash: "hash"}),
		putSealed(factorsKey("acme", r.john), factorsDoc{Secret: "secret"}),
		put(verifiedKey("acme", r.john), verifiedDoc{johnsAddress}),
		put(seenKey("acme", r.john), seenDoc{At: r.clock.now().Add(-time.Second)}),
	)
	propose(t, p, a.tx)
	return r
}

// changesAddress matches the steps that only an operator may take on an operator's account.
var changesAddress = regexp.MustCompile(`login=|email=|readdress`)

func (r *reuse) dismissOperator() {
	a := &action{}
	a.relation(store.Delete, installation, "operator", subject(user(r.john), ""))
	propose(r.t, r.Portal, a.tx)
}

// holds lists which of johnsEverything the account has.
func (r *reuse) holds() string {
	v := r.state()
	var held []string
	for _, d := range [][2]string{
		{lostPassword, passwordKey("acme", r.john)}, {lostFactor, factorsKey("acme", r.john)},
		{"external_account", identityKey(&authenticator{company: "acme", id: "okta"}, "subject")},
	} {
		_, stored, err := v.snap.Document(d[1])
		done(r.t, err)
		if stored {
			held = append(held, d[0])
		}
	}
	roles, err := v.removeAdministration(&action{}, subject(user(r.john), ""))
	done(r.t, err)
	return strings.Join(append(held, roles...), " ")
}

// request sends a SCIM request such as "on id=b given=Jane".
func (r *reuse) request(fields []string) error {
	change := func(u *DirectoryUser) error {
		for _, field := range fields {
			switch name, value, _ := strings.Cut(field, "="); name {
			case "on":
				u.Active = true
			case "id":
				u.ExternalID = value
			case "given":
				u.GivenName = value
			case "surname":
				u.Surname = value
			case "email":
				u.Email = value
			case "user":
				u.UserName = value
			case "login": // the address and the userName
				u.Email = value + "@acme.example"
				u.UserName = u.Email
			}
		}
		return nil
	}
	var err error
	if slices.Contains(fields, "off") {
		_, err = r.Directory().DeactivateUser(r.scim, r.john, anyUser, change)
	} else {
		_, err = r.Directory().ChangeUser(r.scim, r.john, change)
	}
	return err
}

// step does one step of a story, and reports whether it was refused.
func (r *reuse) step(text string) (refused bool) {
	r.t.Helper()
	verb, rest, _ := strings.Cut(text, " ")
	switch verb {
	case "wait":
		d, err := time.ParseDuration(rest)
		done(r.t, err)
		r.clock.move(d)
	case "activate", "deactivate":
		done(r.t, r.turn(r.john, verb == "activate"))
	case "rename":
		_, err := r.people.UpdateUser(as(r.t, r.id, r.ada), &portalv1.UpdateUserRequest{Id: r.john, GivenName: &rest})
		done(r.t, err)
	case "readdress":
		_, err := r.people.UpdateUser(as(r.t, r.id, r.ada), &portalv1.UpdateUserRequest{Id: r.john, Email: &rest})
		done(r.t, err)
	case "sign-in":
		r.clock.move(time.Second)
		propose(r.t, r.Portal, store.Transaction{Documents: []store.DocumentUpdate{put(seenKey("acme", r.john), seenDoc{At: r.clock.now().UTC()})}})
	case "as-0.7.0":
		b, err := r.state().absenceOf(r.john)
		done(r.t, err)
		b.formerIdentity = formerIdentity{Name: b.Name}
		propose(r.t, r.Portal, store.Transaction{Documents: []store.DocumentUpdate{put(b.key, b.absenceDoc)}})
	case "old-readdress": // 0.7.0 did not record the former address
		b, err := r.state().absenceOf(r.john)
		done(r.t, err)
		b.user.Email = rest
		propose(r.t, r.Portal, store.Transaction{Documents: []store.DocumentUpdate{
			put(userKey("acme", r.john), b.user), drop(emailKey(johnsAddress)),
		}})
	case "restore-0.7.0": // a restore may give both documents one revision
		b, err := r.state().absenceOf(r.john)
		done(r.t, err)
		b.formerIdentity = formerIdentity{Name: b.Name}
		propose(r.t, r.Portal, store.Transaction{Documents: []store.DocumentUpdate{
			put(b.key, b.absenceDoc), put(userKey("acme", r.john), b.user),
		}})
	case "unlink":
		_, err := r.people.UnlinkUser(as(r.t, r.id, r.ada), &portalv1.UnlinkUserRequest{Id: r.john})
		done(r.t, err)
	case "old-deactivate":
		deactivate(r.t, r.Portal, "acme", r.john)
	case "token":
		made, err := (&scimService{Portal: r.Portal}).CreateScimToken(as(r.t, r.id, r.ada), &portalv1.CreateScimTokenRequest{Name: "Entra ID", NewDirectory: rest == "new"})
		done(r.t, err)
		r.scim = WithCaller(r.t.Context(), &Caller{Company: "acme", Scim: made.Token.Id})
	case "import":
		csv := strings.NewReplacer(" / ", "\n", "ID", r.john, "JS", johnsAddress).Replace(rest)
		got, _ := r.previewsAndImports(&portalv1.ImportUsersRequest{Csv: csv, Update: true})
		return strings.Contains(got, "error given_name") || strings.Contains(got, "error external_id")
	default:
		err := r.request(strings.Fields(text))
		if !rejected(err) || !strings.Contains(err.Error(), freeAddress) {
			done(r.t, err)
		}
		return err != nil
	}
	return false
}

func TestAccountBelongsToOnePerson(t *testing.T) {
	const back = "import email,active / JS,true"
	const jane = "import email,given_name,active / JS,Jane,true"
	// A step that begins with ! must be refused.
	for _, c := range []struct {
		id, story, want string
		reset           bool
	}{
		{"a", "off; !on id=b given=Jane; !on id=b; !id=b; !off id=b given=Jane; off id=b", "John a false", false},
		{"a", "off; id=; !id=b; on id=; !id=b", "John a false", false},
		{"a", "off id=b given=Jane; !on id=b given=Jane", "John a false", false},
		{"a", "off; on; !id=b given=Jane", "John a false", false},
		{"a", "off; on; given=Jane; !id=b", "Jane a false", true},
		{"a", "off; on; !id=b; on", "John a true", true},
		{"a", "off; on; !id=b; activate; id=b", "John b true", false},
		{"a", "off; !id=b; on; given=Jane", "Jane a true", true},
		{"", "off; on; given=Jane email=new@acme.example", "Jane  true", true},
		{"a", "off; wait 169h; on; given=Jane email=new@acme.example", "Jane a true", true},
		{"a", "off; on; given=JOHN surname=Berg", "JOHN a true", false},
		{"a", "off; on; activate; given=Jack", "Jack a true", false},
		{"a", "off; on; wait 169h; given=Jack", "Jack a true", false},
		{"a", "off; on; wait 1s; token; id=b given=Jack", "Jack b true", false},
		{"a", "given=Jack", "Jack a true", false},
		{"a", "off; on; !id=b given=Jane; on", "John a true", true},
		{"a", "off; " + back + "; !id=b", "John a false", false},
		{"a", "off; on; activate; id=b given=Jack", "Jack b true", false},
		{"a", "off; on; wait 169h; id=b", "John b true", false},
		{"a", "off; on; wait 1s; token; id=b", "John b true", false},
		{"a", "off; wait 999h; activate; id=b", "John b true", false},
		{"a", "id=b; id=; id=c", "John c true", false},
		{"a", "off; token; !id=b; token new; !id=b given=Jane; off id=b; on id=c", "John c true", false},
		{"a", "off; token new; given=Jane; !id=b", "Jane a false", false},
		{"a", "off; token new; wait 169h; !id=b", "John a false", false},
		{"a", "off; wait 168h; on surname=Berg; off; wait 168h; on", "John a true", false},
		{"a", "off; on id= given=Jane", "Jane a true", true},
		{"", "off; on; !id=b given=Jane", "John  false", false},
		{"", "off; on; id=b", "John b true", false},
		{"a", "off; wait 168h; off; wait 1ms; on email=new@acme.example", "John a true", true},
		{"a", "off; wait -1h; on", "John a true", true},
		{"a", "old-deactivate; off; on", "John a true", true},
		{"a", "off; on; old-deactivate; on", "John a true", true},
		{"", "off; on id=b given=JOHN surname=Berg", "JOHN b true", false},
		{"", "off; id=b given=Jane; on", "Jane b true", true},
		{"a", "deactivate; !" + jane + "; !import id,email,given_name,active / ID,new@acme.example,Jane,true", "John a false", false},
		{"a", "deactivate; !import userPrincipalName,displayName,accountEnabled / JS,Jane Smith,true; import userPrincipalName,displayName,accountEnabled / JS,John Berg,true", "John a true", false},
		{"a", "import email,given_name,active / JS,Jane,false; !" + jane + "; !" + back, "Jane a false", false},
		{"a", "old-deactivate; import email,given_name / JS,Jane; !" + jane, "Jane a false", false},
		{"a", "old-deactivate; given=Jane; !" + jane, "Jane a false", false},
		{"a", "deactivate; " + back + "; !" + jane + "; activate; " + jane, "Jane a true", false},
		{"", "deactivate; rename Jane; " + jane, "Jane  true", false},
		{"", "deactivate; import email,given_name,surname,active / JS,Jöhn,Berg,true", "Jöhn  true", false},
		{"a", "deactivate; wait 169h; " + back, "John a true", true},

		// Renames, whose externalId follows the address.
		{"js", "off; id=old login=old", "John old false", false},
		{"js", "off id=old login=old", "John old false", false},
		{"js", "old-deactivate; id=old login=old", "John old false", false},
		{"js", "off; login=old; id=old; !id=b", "John old false", false},
		{"js", "off; id=old login=old; on id=js login=js", "John js true", false},
		{"js", "off; on id=jb login=jb surname=Berg", "John jb true", false},
		{"js", "unlink; off; on; id=jb login=jb", "John jb true", false},
		{"js", "unlink; off; on login=jb; id=jb", "John jb true", false},
		{"js", "unlink; off; on; !id=b email=new@acme.example", "John js false", false},
		{"js", "off; on; sign-in; !id=jb; id=jb login=jb", "John jb true", false},
		{"js", "unlink; off; on; !id=jack login=jack given=Jack", "John js true", false},
		{"a", "off; !on id=b email=new@acme.example; !on id=b login=JS", "John a false", false},
		{"a", "off; !on id=b login=jane given=Jane", "John a false", false},
		{"a", "off; as-0.7.0; readdress old@acme.example; !on id=b login=js", "John a false", false},
		{"a", "off; as-0.7.0; login=old; !on id=b login=js", "John a false", false},
		{"a", "old-deactivate; readdress old@acme.example; !on id=b login=js", "John a false", false},
		{"a", "off; !on id=b; readdress old@acme.example; !on id=b login=js", "John a false", false},
		{"a", "unlink; off; as-0.7.0; old-readdress old@acme.example; !on id=b login=js", "John a false", false},
		{"a", "unlink; old-deactivate; old-readdress old@acme.example; surname=Berg; !on id=b login=js", "John a false", false},
		{"a", "unlink; off; as-0.7.0; old-readdress old@acme.example; on; !id=b login=js", "John a true", false},
		{"a", "unlink; off; readdress old@acme.example; on; deactivate; !on id=b login=js", "John a false", false},
		{"a", "unlink; off; as-0.7.0; old-readdress old@acme.example; id=b login=js; !on; activate", "John b true", false},
		{"a", "unlink; off; as-0.7.0; old-readdress old@acme.example; id=b login=js; !" + back, "John b false", false},
		{"a", "unlink; off; as-0.7.0; old-readdress old@acme.example; restore-0.7.0; !on id=b login=js", "John a false", false},
		{"a", "unlink; off; restore-0.7.0; on", "John a true", false},
		{"a", "unlink; off; id=b login=jb; import email,active / jb@acme.example,true", "John b true", false},
		{"a", "old-deactivate; id=b login=jb; on", "John b true", true},
		{"a", "unlink; old-deactivate; token new; id=b; on", "John b true", true},
		{"a", "unlink; user=E1; off; on; !id=b user=E2", "John a false", false},
		{"a", "user=E1; off; on; id=b user=E2", "John b true", false},
		{"js", "unlink; off; on; id=jb user=jb@acme.example", "John jb true", false},
		{"js", "unlink; off; as-0.7.0; on id=jb login=jb", "John jb true", false},
		{"js", "unlink; old-deactivate; id=old login=old", "John old false", false},
		{"js", "old-deactivate; on id=jb login=jb", "John jb true", true},
	} {
		t.Run(c.story, func(t *testing.T) {
			r := newReuse(t, c.id, -1)
			everything := johnsEverything
			if changesAddress.MatchString(c.story) {
				r.dismissOperator()
				everything = strings.TrimSuffix(everything, " operator")
			}
			for text := range strings.SplitSeq(c.story, "; ") {
				text, want := strings.CutPrefix(text, "!")
				if got := r.step(text); got != want {
					t.Fatalf("%s: refused is %t", text, got)
				}
			}
			u, err := r.Directory().User(r.scim, r.john)
			done(t, err)
			same(t, "the user", fmt.Sprintf("%s %s %t", u.GivenName, u.ExternalID, u.Active), c.want)
			want := everything
			if c.reset {
				want = "external_account"
			}
			if strings.HasPrefix(c.story, "unlink") {
				want = strings.Join(strings.Fields(strings.Replace(want, "external_account", "", 1)), " ")
			}
			same(t, "what the account holds", r.holds(), want)
		})
	}
}

func TestRenamedReturner_LeavesTheLastAdministrator(t *testing.T) {
	r := newReuse(t, "a", -1)
	r.step("off")
	r.step("on")
	deactivate(t, r.Portal, "acme", r.ada)
	if err := r.request([]string{"given=Jack"}); !rejected(err) || !strings.Contains(err.Error(), "pemba user activate") {
		t.Fatalf("the new name returns %v", err)
	}
	_, err := r.people.ActivateUser(as(t, r.id, r.john), &portalv1.ActivateUserRequest{Id: r.john})
	done(t, err)
	done(t, r.request([]string{"given=Jack"}))
	same(t, "what the account holds", r.holds(), johnsEverything)
}

func TestNewIssuerAdmitsNoUnconfirmedReturner(t *testing.T) {
	for story, want := range map[string]bool{"off; on": true, "off; import email,active / JS,true": true, "off; activate": false} {
		r := newReuse(t, "js", -1)
		for text := range strings.SplitSeq(story, "; ") {
			r.step(text)
		}
		var link identityDoc
		_, err := r.state().document(userIdentityKey(&authenticator{company: "acme", id: "okta"}, r.john), &link)
		done(t, err)
		if link.Held != want {
			t.Errorf("%s: the link is held: %t", story, link.Held)
		}
	}
}

func TestFutureHireIsNoReturner(t *testing.T) {
	r := newReuse(t, "a", -1)
	for i, story := range []string{"on; id=bob given=Bob", "on id=bob", "id=bob given=Bob; on", "import email,given_name,active / NEW,Bob,true; import email,given_name / NEW,Bobby"} {
		address := fmt.Sprintf("hire%d@acme.example", i)
		u, err := r.Directory().CreateUser(r.scim, DirectoryUser{UserName: address, Email: address, GivenName: "Robert", ExternalID: address})
		done(t, err)
		r.john = u.ID
		for text := range strings.SplitSeq(strings.ReplaceAll(story, "NEW", address), "; ") {
			if r.step(text) {
				t.Errorf("%s is refused", text)
			}
		}
	}
}

func TestLateReturn_Import(t *testing.T) {
	r := newReuse(t, "a", -1)
	r.step("off")
	request := &portalv1.ImportUsersRequest{Csv: "email,active\n" + johnsAddress + ",true", Update: true, Invite: true, DryRun: true}
	ctx := WithCaller(t.Context(), &Caller{Company: "acme", User: r.ada, IdempotencyKey: "once"})
	describe := func() string {
		resp, err := r.people.ImportUsers(ctx, request)
		done(t, err)
		row := resp.Rows[0]
		return fmt.Sprintln(row.ReactivatedName, row.AdministratorRestored, row.NotRestored, row.Invited, slices.Contains(resp.Warnings, notRestoredWarning))
	}
	same(t, "an early preview", describe(), "John Smith true [] false false")
	r.step("wait 169h")
	const late = "John Smith false [password second_factor administrator operator] true true"
	same(t, "a late preview", describe(), late)
	request.DryRun = false
	same(t, "the result", describe(), late)
	same(t, "its repetition", describe(), late)
	const clause = "did not restore the password, the second factor, the administrator role or the operator role, because the deactivation lasted more than seven days"
	if log := r.log("user.activate"); len(log) != 1 || !strings.HasSuffix(log[0].Sentence, clause) {
		t.Errorf("the audit log has %+v", log)
	}
	if state := r.user(r.john).State; state != portalv1.UserState_USER_STATE_INVITED {
		t.Errorf("the user is %v", state)
	}
	verified, err := r.state().verifiedEmail("acme", r.john, johnsAddress)
	done(t, err)
	if verified {
		t.Error("the address is still verified")
	}
}

func TestLateReturn_LeavesTheLastAdministrator(t *testing.T) {
	r := newReuse(t, "a", -1)
	r.step("old-deactivate")
	ada := r.user(r.ada).Email
	got, _ := r.previewsAndImports(&portalv1.ImportUsersRequest{Csv: "email,active\n" + ada + ",false\n" + johnsAddress + ",true", Update: true})
	same(t, "the rows", got, ada+" error needs a successor\n"+johnsAddress+" changed reactivated")
}

func TestLateReturn_UnconfirmedTime(t *testing.T) {
	r := newReuse(t, "a", 0)
	r.step("off")
	r.step("wait 720h")
	if now := r.clock.now(); now.Sub(r.ConfirmedTime(now)) < briefAbsence {
		t.Fatal("the jump is confirmed already")
	}
	r.step("token")
	r.step("on")
	same(t, "what the account holds", r.holds(), "external_account")
	if log := r.log("user.activate"); len(log) != 1 || !strings.Contains(log[0].Sentence, "did not restore the password") {
		t.Errorf("the audit log has %+v", log)
	}
	link, err := r.state().document(userLinkKey("acme", r.john), &userLinkDoc{})
	done(t, err)
	if link == 0 {
		t.Error("the user is not invited")
	}
}

func TestLateReturn_DeactivatedWhileTheClockWasAhead(t *testing.T) {
	r := newReuse(t, "a", -1)
	now := r.state().engine.Now
	if r.state().lapse(&absence{absenceDoc: absenceDoc{Since: now, Confirmed: now.Add(-2 * briefAbsence)}}) == "" {
		t.Error("two weeks of confirmed time count as brief")
	}
}
