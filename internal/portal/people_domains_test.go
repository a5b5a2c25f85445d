package portal

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"

	"golang.org/x/net/dns/dnsmessage"

	"github.com/pemba-authz/pemba/internal/store"
)

// zone has text records. It answers by itself, or as a DNS server: see serve.
type zone struct {
	mu      sync.Mutex
	records map[string][]string
}

// publish adds a record.
func (z *zone) publish(name, value string) {
	z.mu.Lock()
	defer z.mu.Unlock()
	if z.records == nil {
		z.records = map[string][]string{}
	}
	z.records[name+"."] = append(z.records[name+"."], value)
}

// LookupTXT implements Resolver.
func (z *zone) LookupTXT(_ context.Context, name string) ([]string, error) {
	z.mu.Lock()
	defer z.mu.Unlock()
	if z.records[name] == nil {
		return nil, &net.DNSError{Err: "no such host", Name: name, IsNotFound: true}
	}
	return slices.Clone(z.records[name]), nil
}

// serve answers for the zone on this machine, and returns a resolver that asks there.
func (z *zone) serve(t *testing.T) *net.Resolver {
	t.Helper()
	at, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var served sync.WaitGroup
	served.Go(func() {
		question := make([]byte, 1500)
		for {
			n, from, err := at.ReadFrom(question)
			if errors.Is(err, net.ErrClosed) {
				return
			}
			if err != nil {
				t.Error(err)
				return
			}
			answer, err := z.answer(question[:n])
			if err == nil {
				_, err = at.WriteTo(answer, from)
			}
			if err != nil {
				t.Error(err)
			}
		}
	})
	t.Cleanup(func() {
		if err := at.Close(); err != nil {
			t.Error(err)
		}
		served.Wait()
	})
	return &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, "udp", at.LocalAddr().String())
	}}
}

func (z *zone) answer(question []byte) ([]byte, error) {
	var m dnsmessage.Message
	if err := m.Unpack(question); err != nil {
		return nil, err
	}
	m.Response, m.Authoritative, m.Additionals = true, true, nil
	texts, err := z.LookupTXT(context.Background(), m.Questions[0].Name.String())
	if err != nil {
		m.RCode = dnsmessage.RCodeNameError
	}
	for _, text := range texts {
		m.Answers = append(m.Answers, dnsmessage.Resource{
			Header: dnsmessage.ResourceHeader{Name: m.Questions[0].Name, Type: dnsmessage.TypeTXT, Class: dnsmessage.ClassINET, TTL: 60},
			Body:   &dnsmessage.TXTResource{TXT: []string{text}},
		})
	}
	return m.Pack()
}

// TestProveDomain proves a domain by a record that a DNS server of its own has.
func TestProveDomain(t *testing.T) {
	f := customers(t)
	z := &zone{}
	f.portal.config.Resolver = z.serve(t)
	admin := f.as("company_admin")
	refused := func(ctx context.Context, method, request string, fault Code, want string) {
		t.Helper()
		_, err := f.call(ctx, method, request)
		if r := refusal(t, err); r.Code != fault || !strings.Contains(r.Msg, want) {
			t.Errorf("%s %s: %v, want %q", method, request, err, want)
		}
	}
	const acme = `{"domain": "@ACME.example "}`
	name, value := f.portal.proof("acme", "acme.example")
	refused(admin, "SettingsService/ProveDomain", acme, Invalid, "no TXT record _pemba.acme.example: add it with the value "+value)
	z.publish(f.portal.proof("globex", "acme.example")) // under the same name
	refused(admin, "SettingsService/ProveDomain", acme, Invalid, "does not have the value "+value)
	z.publish(name, " "+strings.ToUpper(value))
	f.do(t, admin, "SettingsService/ProveDomain", acme)
	f.do(t, admin, "SettingsService/ProveDomain", acme) // again

	listed := f.do(t, admin, "SettingsService/ListDomains", `{}`)["domains"].([]any)
	if d := listed[0].(map[string]any); len(listed) != 1 || d["domain"] != "acme.example" || d["proved"] != true || d["provedBy"] != "dns" || d["recordValue"] != value {
		t.Errorf("the domains are %v", listed)
	}

	// It is nobody else's, unless an operator says so.
	other := f.as("other_company_admin")
	refused(other, "SettingsService/ProveDomain", acme, Taken, "was verified by another company")
	refused(other, "SettingsService/ReleaseDomain", `{"domain": "acme.example"}`, NotFound, "there is no proved domain")
	refused(other, "SettingsService/SaveAuthenticator", `{"name": "O", "issuer": "https://id.example", "clientId": "p", "domains": ["acme.example"]}`, Taken, "belongs to another authenticator")
	f.do(t, operator(t), "OperatorService/SetDomain", `{"companyId": "globex", "domain": "acme.example", "proved": true}`)
	refused(admin, "SettingsService/ReleaseDomain", `{"domain": "acme.example"}`, NotFound, "there is no proved domain")
	f.do(t, other, "SettingsService/ReleaseDomain", `{"domain": "acme.example"}`)
	f.do(t, admin, "SettingsService/ProveDomain", acme)
	f.do(t, operator(t), "OperatorService/SetDomain", `{"companyId": "acme", "domain": "acme.example"}`)
	if left := f.do(t, admin, "SettingsService/ListDomains", `{}`)["domains"]; left != nil {
		t.Errorf("the domains are %v", left)
	}

	refused(admin, "SettingsService/ProveDomain", `{"domain": "no domain"}`, Invalid, "expected a name such as example.com")
	refused(operator(t), "OperatorService/SetDomain", `{"companyId": "nobody", "domain": "acme.example", "proved": true}`, NotFound, "there is no company")
}

// TestVerifiedEmail says of an address that it is verified only where that was found
// out here.
func TestVerifiedEmail(t *testing.T) {
	f := customers(t)
	check := func(what, name string, want bool) {
		t.Helper()
		v, err := f.portal.newest(t.Context())
		done(t, err)
		defer v.close()
		var u userDoc
		_, err = v.document(userKey("acme", f.id("user:"+name)), &u)
		done(t, err)
		got, err := v.verifiedEmail("acme", f.id("user:"+name), u.Email)
		done(t, err)
		if got != want {
			t.Errorf("%s: the address is verified: %t, want %t", what, got, want)
		}
	}
	const who = "model_editor"
	check("made by an administrator", who, false)
	hash := passwordDoc{Hash: "x"}
	propose(t, f.portal, store.Transaction{Documents: []store.DocumentUpdate{putSealed(passwordKey("acme", f.id("user:"+who)), hash)}})
	check("with a password of the version before", who, true)
	f.do(t, f.as("company_admin"), "PeopleService/UpdateUser", `{"id": "$user:`+who+`", "email": "other@acme.example"}`)
	check("with another address", who, false)
	f.do(t, operator(t), "OperatorService/SetDomain", `{"companyId": "globex", "domain": "acme.example", "proved": true}`)
	check("of a domain of another company", who, false)
	f.do(t, operator(t), "OperatorService/SetDomain", `{"companyId": "acme", "domain": "acme.example", "proved": true}`)
	check("of a domain of the company", who, true)
}
