package core

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/internal/importstate"
	"github.com/pemba-authz/pemba/server/internal/scope"
	"github.com/pemba-authz/pemba/server/replica"
	"github.com/pemba-authz/pemba/server/store"
)

const rulesSchema = `caveat above(n int) { n > 0 }
definition user {}
definition doc {
	relation viewer: user
	relation reader: user
	relation banned: user | user with above
	permission view = (viewer + reader) - banned
}`

// ruleCase is a transaction that only one rule objects to.
type ruleCase struct {
	rule    string
	binds   []Writer // the others are exempt
	outcome string   // for those that it binds: a part of the error, or "amended"
	prepare func(*admissionTest, *Call) store.Transaction
}

func reserveDocs(s *admissionTest) {
	reserved, err := NewReserved(rulesSchema, nil, false)
	s.must(err)
	s.Reserved = reserved
}

func viewGuard(context map[string]any) store.Transaction {
	r := touching("viewer")[0].Relationship
	return store.Transaction{Guards: []store.Guard{{Resource: r.Resource, Permission: "view", Subject: r.Subject, Context: context}}}
}

func ruleCases() []ruleCase {
	rename := store.Moves{{Type: "doc", From: "viewer", To: "reader"}}
	return []ruleCase{
		{"scope", []Writer{byClient, ByImport, ByRestore}, "may write doc#viewer", func(s *admissionTest, call *Call) store.Transaction {
			key, err := scope.New("team", scope.Words{Types: []string{"doc"}, Writes: []string{"doc#viewer"}})
			s.must(err)
			call.Scope = key
			return store.Transaction{Updates: touching("banned")}
		}},
		{"suspension", []Writer{byClient, ByImport, ByRestore, ByPortal}, "doc#view is suspended", func(s *admissionTest, _ *Call) store.Transaction {
			s.suspend()
			return viewGuard(nil)
		}},
		{"guards on a copy", []Writer{byClient}, "an import is incomplete", func(s *admissionTest, _ *Call) store.Transaction {
			s.write(byClient, store.Transaction{Schema: new(rulesSchema + "\ndefinition " + SuspendedDefinition + " {}")})
			return viewGuard(nil)
		}},
		{"names", []Writer{byClient, ByImport, ByRestore}, "misspelled", func(*admissionTest, *Call) store.Transaction {
			return store.Transaction{Deletes: []store.FilterDelete{{Filter: store.Filter{ResourceType: "misspelled"}}}}
		}},
		{"aliases", []Writer{byClient}, "amended", func(s *admissionTest, _ *Call) store.Transaction {
			s.write(byMove, store.Transaction{Documents: []store.DocumentUpdate{rename.Document()}})
			return store.Transaction{Updates: touching("viewer")}
		}},
		{"numbers", []Writer{byClient}, "guard 0", func(*admissionTest, *Call) store.Transaction {
			return viewGuard(map[string]any{"n": caveat.Rounded(1 << 60)})
		}},
		{"documents of stores", []Writer{byClient, ByImport}, "reserved for OpenFGA stores", func(*admissionTest, *Call) store.Transaction {
			return store.Transaction{Documents: []store.DocumentUpdate{{Key: "fga/spaces/AAAAAAAAAA"}}}
		}},
		{"journals", []Writer{byClient, ByImport}, "reserved for cascading deletes", func(*admissionTest, *Call) store.Transaction {
			return store.Transaction{Documents: []store.DocumentUpdate{{Key: "pemba/cascades/a", Class: store.ClassOpen, Value: []byte(`[]`)}}}
		}},
		{"sole writer", []Writer{ByImport}, importstate.Diverged, func(s *admissionTest, _ *Call) store.Transaction {
			progress := store.DocumentUpdate{Key: importstate.Key, Class: store.ClassOpen, Value: []byte(`{}`)}
			began := s.write(ByImport, store.Transaction{Documents: []store.DocumentUpdate{progress}})
			s.write(byClient, store.Transaction{Updates: touching("banned")})
			progress.IfVersion = &began
			progress.Value = fmt.Appendf(nil, `{"sole_writer_since": "%d"}`, began)
			return store.Transaction{Documents: []store.DocumentUpdate{progress}}
		}},
		{"moves", []Writer{byClient, ByImport, ByRestore}, `relationships of "doc"`, func(s *admissionTest, _ *Call) store.Transaction {
			reserveDocs(s)
			return store.Transaction{Moves: rename}
		}},
		{"reserved", []Writer{byClient, ByImport, ByRestore}, `relationships of "doc"`, func(s *admissionTest, _ *Call) store.Transaction {
			reserveDocs(s)
			return store.Transaction{Updates: touching("viewer")}
		}},
		{"sources", []Writer{byClient, ByImport}, "is owned by source", func(s *admissionTest, _ *Call) store.Transaction {
			s.claimViewers()
			return store.Transaction{Updates: touching("viewer")}
		}},
		{"recorded moves", []Writer{byClient, ByImport}, "reserved for recorded moves", func(*admissionTest, *Call) store.Transaction {
			return store.Transaction{Documents: []store.DocumentUpdate{rename.Document()}}
		}},
	}
}

// TestAdmissionRules crosses every writer with every rule. It tries each bit of Writer, so that
// it includes writers that are added later.
func TestAdmissionRules(t *testing.T) {
	cases := ruleCases()
	if len(cases) != len(admissionRules) {
		t.Fatalf("%d cases for %d rules: add one for each rule", len(cases), len(admissionRules))
	}
	for _, c := range cases {
		t.Run(c.rule, func(t *testing.T) {
			s := newAdmissionTestWith(t, replica.Config{}, rulesSchema)
			ctx := &CallContext{Context: t.Context()}
			tx := c.prepare(s, &ctx.Call)
			if len(tx.Documents) == 0 { // an import always writes its progress
				tx.Documents = []store.DocumentUpdate{{Key: "progress"}}
			}
			for w := Writer(1); w != 0; w <<= 1 {
				admitted := tx
				got := "admitted unchanged"
				if err := s.CheckWrite(WithWriter(ctx, w), &admitted); err != nil {
					got = err.Error()
				} else if len(admitted.Updates) != len(tx.Updates) {
					got = "amended"
				}
				want := "admitted unchanged"
				if slices.Contains(c.binds, w) {
					want = c.outcome
				}
				if !strings.Contains(got, want) {
					t.Errorf("writer %#b: %s; want %q", w, got, want)
				}
			}
		})
	}
}
