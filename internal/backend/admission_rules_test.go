package backend_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/backendtest"
	"github.com/pemba-authz/pemba/internal/protocol/importstate"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/request/scope"
	"github.com/pemba-authz/pemba/internal/store"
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
	binds   []backend.Writer // the others are exempt
	outcome string           // for those that it binds: a part of the error, or "amended"
	prepare func(*admissionTest, *backend.Call) store.Transaction
}

func reserveDocs(s *admissionTest) {
	reserved, err := backend.NewReserved(rulesSchema, nil, false)
	s.Must(err)
	s.Reserved = reserved
}

func nothingUnexpected(snap *replica.Snapshot) error {
	_, found, err := snap.Document("unexpected")
	if found {
		return errors.New("the assumption does not hold")
	}
	return err
}

func viewGuard(context map[string]any) store.Transaction {
	r := backendtest.Touching("viewer")[0].Relationship
	return store.Transaction{Guards: []store.Guard{{Resource: r.Resource, Permission: "view", Subject: r.Subject, Context: context}}}
}

func ruleCases() []ruleCase {
	rename := store.Moves{{Type: "doc", From: "viewer", To: "reader"}}
	return []ruleCase{
		{"scope", []backend.Writer{backend.ByClient, backend.ByImport, backend.ByRestore}, "may write doc#viewer", func(s *admissionTest, call *backend.Call) store.Transaction {
			key, err := scope.New("team", scope.Words{Types: []string{"doc"}, Writes: []string{"doc#viewer"}})
			s.Must(err)
			call.Scope = key
			return store.Transaction{Updates: backendtest.Touching("banned")}
		}},
		{"assumption", []backend.Writer{backend.ByClient, backend.ByImport, backend.ByRestore}, "does not hold", func(s *admissionTest, _ *backend.Call) store.Transaction {
			s.Write(store.Transaction{Documents: []store.DocumentUpdate{{Key: "unexpected", Class: store.ClassOpen, Value: []byte("true")}}})
			return store.Transaction{Updates: backendtest.Touching("viewer")}
		}},
		{"suspension", []backend.Writer{backend.ByClient, backend.ByImport, backend.ByRestore, backend.ByPortal}, "doc#view is suspended", func(s *admissionTest, _ *backend.Call) store.Transaction {
			s.suspend()
			return viewGuard(nil)
		}},
		{"guards on a copy", []backend.Writer{backend.ByClient}, "an import is incomplete", func(s *admissionTest, _ *backend.Call) store.Transaction {
			s.Write(store.Transaction{Schema: new(rulesSchema + "\ndefinition " + backend.SuspendedDefinition + " {}")})
			return viewGuard(nil)
		}},
		{"names", []backend.Writer{backend.ByClient, backend.ByImport, backend.ByRestore}, "misspelled", func(*admissionTest, *backend.Call) store.Transaction {
			return store.Transaction{Deletes: []store.FilterDelete{{Filter: store.Filter{ResourceType: "misspelled"}}}}
		}},
		{"aliases", []backend.Writer{backend.ByClient}, "amended", func(s *admissionTest, _ *backend.Call) store.Transaction {
			s.writeAs(backend.ByMove, store.Transaction{Documents: []store.DocumentUpdate{rename.Document()}})
			return store.Transaction{Updates: backendtest.Touching("viewer")}
		}},
		{"numbers", []backend.Writer{backend.ByClient}, "guard 0", func(*admissionTest, *backend.Call) store.Transaction {
			return viewGuard(map[string]any{"n": caveat.Rounded(1 << 60)})
		}},
		{"documents of stores", []backend.Writer{backend.ByClient, backend.ByImport}, "reserved for OpenFGA stores", func(*admissionTest, *backend.Call) store.Transaction {
			return store.Transaction{Documents: []store.DocumentUpdate{{Key: "fga/spaces/AAAAAAAAAA"}}}
		}},
		{"journals", []backend.Writer{backend.ByClient, backend.ByImport}, "reserved for cascading deletes", func(*admissionTest, *backend.Call) store.Transaction {
			return store.Transaction{Documents: []store.DocumentUpdate{{Key: "pemba/cascades/a", Class: store.ClassOpen, Value: []byte(`[]`)}}}
		}},
		{"import beside a source", []backend.Writer{backend.ByImport}, "no import can follow", func(s *admissionTest, _ *backend.Call) store.Transaction {
			s.claimViewers()
			return store.Transaction{Documents: []store.DocumentUpdate{{Key: importstate.Key, Class: store.ClassOpen, Value: []byte(`{"following": true}`)}}}
		}},
		{"sole writer", []backend.Writer{backend.ByImport}, importstate.Diverged, func(s *admissionTest, _ *backend.Call) store.Transaction {
			progress := store.DocumentUpdate{Key: importstate.Key, Class: store.ClassOpen, Value: []byte(`{}`)}
			began := s.writeAs(backend.ByImport, store.Transaction{Documents: []store.DocumentUpdate{progress}})
			s.Write(store.Transaction{Updates: backendtest.Touching("banned")})
			progress.IfVersion = &began
			progress.Value = fmt.Appendf(nil, `{"sole_writer_since": "%d"}`, began)
			return store.Transaction{Documents: []store.DocumentUpdate{progress}}
		}},
		{"moves", []backend.Writer{backend.ByClient, backend.ByImport, backend.ByRestore}, `relationships of "doc"`, func(s *admissionTest, _ *backend.Call) store.Transaction {
			reserveDocs(s)
			return store.Transaction{Moves: rename}
		}},
		{"reserved", []backend.Writer{backend.ByClient, backend.ByImport, backend.ByRestore}, `relationships of "doc"`, func(s *admissionTest, _ *backend.Call) store.Transaction {
			reserveDocs(s)
			return store.Transaction{Updates: backendtest.Touching("viewer")}
		}},
		{"properties", []backend.Writer{backend.ByClient, backend.ByImport}, "property closed is refuted", func(*admissionTest, *backend.Call) store.Transaction {
			return store.Transaction{Schema: new(rulesSchema + "\ndefinition page {\nrelation reader: user:*\n// property closed = private(reader)\n}")}
		}},
		{"sources", []backend.Writer{backend.ByClient, backend.ByImport, backend.ByStore}, "is owned by source", func(s *admissionTest, _ *backend.Call) store.Transaction {
			s.claimViewers()
			return store.Transaction{Updates: backendtest.Touching("viewer")}
		}},
		{"recorded moves", []backend.Writer{backend.ByClient, backend.ByImport}, "reserved for recorded moves", func(*admissionTest, *backend.Call) store.Transaction {
			return store.Transaction{Documents: []store.DocumentUpdate{rename.Document()}}
		}},
	}
}

// TestAdmissionRules crosses every writer with every rule. It tries each bit of backend.Writer, so that
// it includes writers that are added later.
func TestAdmissionRules(t *testing.T) {
	cases := ruleCases()
	if len(cases) != backend.AdmissionRuleCount {
		t.Fatalf("%d cases for %d rules: add one for each rule", len(cases), backend.AdmissionRuleCount)
	}
	for _, c := range cases {
		t.Run(c.rule, func(t *testing.T) {
			s := &admissionTest{backendtest.New(t, replica.Config{}, rulesSchema)}
			ctx := &backend.CallContext{Context: backend.WithAssumption(t.Context(), nothingUnexpected)}
			tx := c.prepare(s, &ctx.Call)
			if len(tx.Documents) == 0 { // an import always writes its progress
				tx.Documents = []store.DocumentUpdate{{Key: "progress"}}
			}
			for w := backend.Writer(1); w != 0; w <<= 1 {
				admitted := tx
				got := "admitted unchanged"
				if err := s.CheckWrite(backend.WithWriter(ctx, w), &admitted); err != nil {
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
