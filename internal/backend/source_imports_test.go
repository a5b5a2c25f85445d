package backend_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/backendtest"
	"github.com/pemba-authz/pemba/internal/protocol/importstate"
	"github.com/pemba-authz/pemba/internal/store"
)

const suspendedByImport = backendtest.Schema + "\ndefinition " + importstate.CopyInProgress + " {}"

// imported is a transaction of an import whose copy has an age.
func imported(age time.Duration, fields string) store.Transaction {
	value := fmt.Appendf(nil, `{"current_as_of": %q, %s}`, time.Now().Add(-age).Format(time.RFC3339), fields)
	return store.Transaction{Documents: []store.DocumentUpdate{{Key: importstate.Key, Class: store.ClassOpen, Value: value}}}
}

func claimOf(version store.Revision, owns string) store.Transaction {
	return store.Transaction{Documents: []store.DocumentUpdate{{
		Key: "pemba-source/hr", Class: store.ClassOpen, IfVersion: &version, Value: []byte(`{"id": "1", "owns": [` + owns + `]}`),
	}}}
}

func TestClaimBesideImport(t *testing.T) {
	const viewers, bans = `"doc#viewer@user"`, `"doc#banned@user"`
	for name, c := range map[string]struct {
		before  store.Transaction
		refusal string
	}{
		"following":           {imported(0, `"following": true`), "--finish"},
		"within its limit":    {imported(time.Hour, `"following": true, "max_staleness_seconds": 7200`), "--finish"},
		"incomplete":          {store.Transaction{Schema: new(suspendedByImport)}, "is incomplete"},
		"one-off":             {imported(0, `"following": false`), ""},
		"finished":            {imported(0, `"following": true, "finished": true`), ""},
		"stopped an hour ago": {imported(time.Hour, `"following": true`), ""},
	} {
		t.Run(name, func(t *testing.T) {
			s := newAdmissionTest(t)
			s.Write(c.before)
			if c.refusal == "" {
				s.Write(claimOf(0, viewers))
			} else {
				s.refuses(t.Context(), claimOf(0, viewers), c.refusal)
			}
		})
	}

	// An earlier release let both run. The source can then still give up a kind.
	s := newAdmissionTest(t)
	version := s.writeAs(backend.ByClient, claimOf(0, viewers+", "+bans))
	s.Write(imported(0, `"following": true`))
	version = s.writeAs(backend.ByClient, claimOf(version, bans))
	s.refuses(t.Context(), claimOf(version, viewers+", "+bans), "--finish")
}

func TestImportBesideSource(t *testing.T) {
	s := newAdmissionTest(t)
	s.claimViewers()
	ctx := backend.WithWriter(t.Context(), backend.ByImport)
	s.refuses(ctx, imported(0, `"following": true`), "no import can follow")
	tx := imported(0, `"following": false`)
	tx.Schema = new(suspendedByImport)
	s.refuses(ctx, tx, "once it has suspended")
	tx.Schema = new(backendtest.Schema + "\ndefinition folder {}")
	tx.Updates = backendtest.Touching("banned")
	s.writeAs(backend.ByImport, tx)
}
