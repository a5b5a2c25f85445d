package backupcmd

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backup"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/lib/thresholds"
	"github.com/pemba-authz/pemba/internal/protocol/importstate"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv/clitest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func parsed(t *testing.T, text string) engine.Relationship {
	t.Helper()
	r, err := engine.ParseRelationship(text)
	must(t, err)
	return r
}

// savedBackup has two relationships and a store.
func savedBackup(t *testing.T) *backupSource {
	a := clitest.QuietApp()
	n, _ := clitest.StartNode(t, a, clitest.SmallSchema)
	defer func() { must(t, n.Stop()) }()
	cl := cli.NewClient(n.Conn)
	clitest.Write(t, cl, v1.RelationshipUpdate_OPERATION_TOUCH, "document:a#viewer@user:ana")
	clitest.Write(t, cl, v1.RelationshipUpdate_OPERATION_TOUCH, "document:b#viewer@user:bo")
	_, err := fga.NewOpenFGAServiceClient(n.Conn).CreateStore(t.Context(), &fga.CreateStoreRequest{Name: "docs"})
	must(t, err)
	name := filepath.Join(t.TempDir(), "backup")
	must(t, saveBackup(t.Context(), a, cl, name, "", backup.Key{}, backup.Encoding{}))
	b, err := openBackupFile(name, backup.Key{})
	must(t, err)
	t.Cleanup(func() { must(t, b.file.Close()) })
	return b
}

// interfering calls before ahead of each RestoreDocuments, the last step of a restore.
type interfering struct {
	grpc.ClientConnInterface
	before func()
}

func (c interfering) Invoke(ctx context.Context, method string, request, response any, options ...grpc.CallOption) error {
	if method == pembav1.BackupService_RestoreDocuments_FullMethodName {
		c.before()
	}
	return c.ClientConnInterface.Invoke(ctx, method, request, response, options...)
}

// refusedForRestore goes by the text, because OpenFGA's API has its own codes.
func refusedForRestore(err error) bool {
	return err != nil && strings.Contains(err.Error(), "a restore is incomplete")
}

// readAll reads in each API, and returns the errors by name.
func readAll(t *testing.T, a *cli.App, cl *cli.Client) map[string]error {
	ctx := t.Context()
	errs := map[string]error{}
	read, err := cl.Permissions.ReadRelationships(ctx, &v1.ReadRelationshipsRequest{RelationshipFilter: &v1.RelationshipFilter{ResourceType: "document"}})
	must(t, err)
	_, errs["a read"] = read.Recv()
	for _, err := range cl.Exported(ctx, "") {
		errs["an export"] = err
	}
	_, errs["a list of documents"] = cl.Documents.ListDocuments(ctx, &pembav1.ListDocumentsRequest{})
	_, errs["a read of tuples"] = fga.NewOpenFGAServiceClient(cl.Conn).Read(ctx, &fga.ReadRequest{StoreId: "01ARZ3NDEKTSV4RRFFQ69G5FAV"})
	_, errs["a backup"] = writeBackup(ctx, a, cl, io.Discard, "", backup.Key{})
	return errs
}

func TestOnlineRestoreAnswersOnlyWhenVerified(t *testing.T) {
	for _, lose := range []bool{false, true} {
		t.Run(fmt.Sprint("lose=", lose), func(t *testing.T) {
			a := clitest.QuietApp()
			n, err := a.StartNode(t.Context(), t.TempDir(), store.Config{CacheBytes: 1 << 20})
			must(t, err)
			defer func() { must(t, n.Stop()) }()
			cl := cli.NewClient(n.Conn)
			check := func() error {
				r, err := cli.WireRelationship(parsed(t, "document:a#viewer@user:ana"))
				must(t, err)
				_, err = cl.Permissions.CheckPermission(t.Context(), &v1.CheckPermissionRequest{Resource: r.Resource, Permission: r.Relation, Subject: r.Subject})
				return err
			}
			err = restoreOnline(t.Context(), a, cli.NewClient(interfering{n.Conn, func() {
				if err := check(); !cli.IsCode(err, codes.FailedPrecondition) {
					t.Errorf("a check during the restore: %v", err)
				}
				if _, err := cl.Schemas.WriteSchema(t.Context(), &v1.WriteSchemaRequest{Schema: clitest.SmallSchema}); !cli.IsCode(err, codes.FailedPrecondition) {
					t.Errorf("a schema write during the restore: %v", err)
				}
				for name, err := range readAll(t, a, cl) {
					if !refusedForRestore(err) {
						t.Errorf("%s during the restore: %v", name, err)
					}
				}
				if lose {
					clitest.Write(t, cl, v1.RelationshipUpdate_OPERATION_DELETE, "document:b#viewer@user:bo")
				}
			}}), savedBackup(t))
			if cli.Is[*mismatchError](err) != lose || !lose && err != nil {
				t.Fatalf("the restore came to %v", err)
			}
			if err := check(); (err != nil) != lose {
				t.Errorf("a check afterward: %v", err)
			}
			for name, err := range readAll(t, a, cl) {
				if refusedForRestore(err) != lose {
					t.Errorf("%s afterward: %v", name, err)
				}
			}
			stores, err := fga.NewOpenFGAServiceClient(n.Conn).ListStores(t.Context(), &fga.ListStoresRequest{})
			if err != nil || (len(stores.Stores) == 0) != lose {
				t.Errorf("the stores afterward: %v, %v", stores, err)
			}
		})
	}
}

func TestRestoreFailsIfTheExportLosesData(t *testing.T) {
	b := savedBackup(t)
	b.replayed = newContents()
	b.replayed.schema = b.head.Schema
	for _, id := range []string{"a#viewer@user:ana", "b#viewer@user:bo", "c#viewer@user:lost"} {
		b.replayed.addRelationship(parsed(t, "document:"+id))
	}
	dir := filepath.Join(t.TempDir(), "data")
	open := func(func() (string, error)) (*backupSource, error) {
		source := *b
		source.file = io.NopCloser(b.file)
		return &source, nil
	}
	if err := restoreDir(t.Context(), clitest.QuietApp(), dir, open, restoreFlags{}); !cli.Is[*mismatchError](err) {
		t.Errorf("the restore came to %v", err)
	}
	if _, err := os.Stat(filepath.Join(dir, "FORMAT")); err == nil {
		t.Error("the directory can be served")
	}
}

// A node that was restored by mistake yields to a rival only until it has served.
func TestVerifiedRestoreIsUnused(t *testing.T) {
	for _, fillAbove := range []int64{0, 1000} {
		a := clitest.QuietApp()
		config := replica.Config{Dir: t.TempDir(), Cluster: 7, Epoch: 2, Logger: a.QuietLog()}
		config.Store.Thresholds = thresholds.Default()
		config.Store.Thresholds.FillRelationships = fillAbove
		must(t, restoreNode(t.Context(), a, config, savedBackup(t)))
		if _, err := os.Stat(filepath.Join(config.Dir, "raft", "unused")); err != nil {
			t.Errorf("with tables above %d relationships: %v", fillAbove, err)
		}
	}
}

// Every write of this restore succeeds, so only reading the directory back shows the difference.
func TestRestoreComparesItsDirectory(t *testing.T) {
	a := clitest.QuietApp()
	n, dir := clitest.StartNode(t, a, clitest.SmallSchema)
	clitest.Write(t, cli.NewClient(n.Conn), v1.RelationshipUpdate_OPERATION_TOUCH, "document:c#viewer@user:extra")
	must(t, n.Stop())
	config := replica.Config{Dir: dir, Logger: a.QuietLog()}
	config.Store.Thresholds = thresholds.Default()
	if err := restoreNode(t.Context(), a, config, savedBackup(t)); !cli.Is[*mismatchError](err) {
		t.Errorf("got %v, want a mismatch", err)
	}
}

func TestCompareDirectory(t *testing.T) {
	a := clitest.QuietApp()
	want := newContents()
	want.schema = clitest.SmallSchema + importstate.RestoreMarker // a backup can have it, too
	n, dir := clitest.StartNode(t, a, want.schema)
	must(t, n.Stop())
	config := replica.Config{Dir: dir, Logger: a.QuietLog()}
	must(t, compareDirectory(t.Context(), a, config, want))
	want.addRelationship(parsed(t, "document:a#viewer@user:ana"))
	if err := compareDirectory(t.Context(), a, config, want); !cli.Is[*mismatchError](err) {
		t.Errorf("without a relationship: %v", err)
	}
}

func TestContentsCompare(t *testing.T) {
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	summarize := func(items []string) *contents {
		c := newContents()
		for _, item := range items {
			switch text := item[1:]; item[0] {
			case 'r':
				c.addRelationship(parsed(t, text))
			case 't':
				c.addTuple(store.TupleUpdate{Relationship: parsed(t, text), Time: now})
			case 'd':
				must(t, c.addDocument(&backup.Document{Key: text[:1], Value: json.RawMessage(text[1:])}))
			case 's':
				c.schema = text
			}
		}
		return c
	}
	original := []string{
		`rdoc:a#viewer@user:ana[floor:{"n":1000,"in":["x"]}]`,
		"rdoc:a#banned@user:bo[expiration:2031-01-01T00:00:00Z]",
		"rdoc:a#viewer@user:cy[expiration:2029-01-01T00:00:00Z]",
		"tdoc:a#viewer@user:di", `dk{"a":1}`, "sdefinition user {}",
	}
	for _, c := range []struct {
		index int
		with  string // "" removes the item
		equal bool
	}{
		{0, `rdoc:a#viewer@user:ana[floor:{"in":["x"],"n":1e3}]`, true},
		{0, `rdoc:a#viewer@user:ana[floor:{"n":1001,"in":["x"]}]`, false},
		{0, `rdoc:a#viewer@user:ana[floor:{"n":"1000","in":["x"]}]`, false},
		{0, "rdoc:a#viewer@user:ana", false},
		{1, "", false},
		{1, "rdoc:a#banned@user:bo[expiration:2030-06-01T00:00:00Z]", false},
		{2, "", true},
		{3, "", false},
		{3, "tdoc:a#viewer@user:ed", false},
		{4, `dk{ "a": 1 }`, true},
		{4, `dk{"a":2}`, false},
		{4, "", false},
		{5, "", false},
	} {
		changed := slices.Delete(slices.Clone(original), c.index, c.index+1)
		if c.with != "" {
			changed = append(changed, c.with)
		}
		if err := summarize(original).compare(summarize(changed), now); (err == nil) != c.equal {
			t.Errorf("%q in place of %q: %v", c.with, original[c.index], err)
		}
	}
}
