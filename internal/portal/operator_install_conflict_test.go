package portal

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// uninstalled returns a portal that installs only when the test calls Install.
func uninstalled(t *testing.T) *Portal {
	log := slog.New(slog.DiscardHandler)
	r, err := replica.Open(t.Context(), replica.Config{InMemory: true, Logger: log, Store: store.Config{CacheBytes: 1 << 20}})
	if err != nil {
		t.Fatal(err)
	}
	p, err := Open(Config{Replica: r, Logger: log, InstallAfter: make(chan struct{})})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		p.Close()
		if err := r.Close(); err != nil {
			t.Error(err)
		}
	})
	return p
}

func storedSchema(t *testing.T, p *Portal) *schema.Schema {
	snap, err := p.replica.Snapshot(t.Context(), replica.Consistency{Mode: replica.FullyConsistent})
	if err != nil {
		t.Fatal(err)
	}
	defer snap.Close()
	s, err := snap.Schema()
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestInstallConflicts(t *testing.T) {
	const ownGroup = "definition user {}\ndefinition group { relation member: user }"
	edited := strings.Replace(Schema, "admin = administrator & active_user", "admin = administrator", 1)
	for name, c := range map[string]struct {
		text      string
		company   bool
		conflicts []string
	}{
		"an identical definition":   {text: "/** Ours. */\ndefinition user {}\ndefinition report { relation reader: user }"},
		"only a caveat":             {text: "caveat soon(x int) { x < 3 }"},
		"the first release":         {text: firstSchema},
		"release 0.11.0":            {text: secondSchema},
		"an edited portal in use":   {text: edited, company: true},
		"an edited copy":            {text: edited, conflicts: []string{`definition "company"`}},
		"another definition":        {text: ownGroup, conflicts: []string{`definition "group"`}},
		"an empty definition":       {text: "definition project {}", conflicts: []string{`definition "project"`}},
		"after a removed portal":    {text: ownGroup, company: true, conflicts: []string{`definition "group"`}},
		"a caveat of the same name": {text: "caveat subscription(paid bool) { paid }\ndefinition user {}", conflicts: []string{`caveat "subscription"`}},
	} {
		t.Run(name, func(t *testing.T) {
			p := uninstalled(t)
			tx := store.Transaction{Schema: &c.text}
			if c.company {
				tx.Documents = []store.DocumentUpdate{put(companyPrefixes+"acme", struct{}{})}
			}
			propose(t, p, tx)
			before := storedSchema(t, p)
			err := p.Install(t.Context())
			after := storedSchema(t, p)
			if c.conflicts != nil {
				conflict, ok := errors.AsType[*ConflictError](err)
				if !ok || !slices.Equal(conflict.Names, c.conflicts) || after.Source() != before.Source() {
					t.Fatalf("got %v, want a conflict of %s and no write", err, c.conflicts)
				}
				return
			}
			if _, outdated := merged(after, compiled()); err != nil || outdated {
				t.Fatalf("the portal is not installed: %v", err)
			}
			for _, change := range schema.Diff(before, after) {
				if change.Kind == schema.DefinitionRemoved || change.Kind == schema.CaveatRemoved {
					t.Errorf("the installation has made the change %s", change)
				}
			}
		})
	}
}

// TestInstallStatesProperties upgrades a schema whose own statement stands directly above one of the
// portal's definitions in the canonical text.
func TestInstallStatesProperties(t *testing.T) {
	const own = "// property own = implies(peek, reader)\n\ndefinition report {\nrelation reader: user\npermission peek = reader\n}\n"
	p := uninstalled(t)
	propose(t, p, store.Transaction{Schema: new(secondSchema + own)})
	done(t, p.Install(t.Context()))
	after := storedSchema(t, p)
	if got, want := len(after.Statements()), len(compiled().Statements())+1; got != want {
		t.Errorf("got %d statements, want %d, in\n%s", got, want, after.Source())
	}
	if _, again := merged(after, compiled()); again {
		t.Error("every start would write the schema again")
	}
}

func TestUnknownDefinitionsAreNotOutdated(t *testing.T) {
	later := strings.Replace(Schema, "permission comment = model->comment", "permission comment = model->edit", 1)
	if isOutdated(mustCompile(later)) || isOutdated(compiled()) {
		t.Error("members would keep replacing each other's schema")
	}
}

func TestGroupIsNotManagedFromAnotherCompany(t *testing.T) {
	for home, want := range map[string]engine.State{"acme": engine.Yes, "other": engine.No} {
		var stored []engine.Relationship
		for _, text := range []string{
			"company:acme#pool_user@user:u", "subscription:s#company@company:acme", "subscription:s#owner@user:u",
			"group:g#subscription@subscription:s", "group:g#company@company:" + home,
		} {
			r, err := engine.ParseRelationship(text)
			done(t, err)
			stored = append(stored, r)
		}
		e := engine.Engine{Schema: compiled(), Reader: engine.NewMemory(stored...)}
		got, err := e.Check(t.Context(), group("g"), "manage", subject(user("u"), ""))
		if err != nil || got.State != want {
			t.Errorf("a group of %s: got %v, %v; want %v", home, got.State, err, want)
		}
	}
}

// TestInstallRace writes a conflicting schema between the installation's check and its write.
func TestInstallRace(t *testing.T) {
	p := uninstalled(t)
	own := "definition project {}"
	p.WriteThrough(func(ctx context.Context, tx store.Transaction) (replica.Result, error) {
		propose(t, p, store.Transaction{Schema: &own})
		return p.replica.Propose(ctx, replica.Proposal{Tx: tx})
	})
	err := p.Install(t.Context())
	if _, ok := errors.AsType[*ConflictError](err); !ok || storedSchema(t, p).Source() != own {
		t.Errorf("got %v, want a conflict and the application's schema", err)
	}
}
