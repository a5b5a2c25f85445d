package replica

import (
	"archive/zip"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/internal/lib/durable"
	"github.com/pemba-authz/pemba/internal/replica/internal/raftlog"
	"github.com/pemba-authz/pemba/internal/store"
)

// TestShortLog starts nodes whose log ends before the last applied entry. This is
// damage, except during a recovery.
func TestShortLog(t *testing.T) {
	r := open(t, Config{Dir: t.TempDir()})
	propose(t, r, Proposal{Tx: schemaOf(testSchema)})
	wrote := propose(t, r, Proposal{Tx: touch(t, "document:readme#viewer@user:anne")})
	if err := r.store.Sync(); err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(r.config.Dir)); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(dir, raftDir, logFile)
	b, err := raftlog.OpenBolt(file, nil)
	if err != nil {
		t.Fatal(err)
	}
	last, err := b.LastIndex()
	if err := errors.Join(err, b.DeleteRange(uint64(wrote.Revision), last), b.Close()); err != nil {
		t.Fatal(err)
	}
	start := func() error {
		c, err := Config{Dir: dir}.withDefaults()
		if err != nil {
			return err
		}
		again := newReplica(c)
		defer again.cancel()
		f, err := again.boot(t.Context())
		if err == nil {
			err = errors.Join(f.close(), again.store.Close())
		}
		return errors.Join(err, c.Network.Close())
	}
	err = start()
	if damaged, ok := errors.AsType[*DamagedLogError](err); !ok || damaged.File != file || !strings.Contains(damaged.Msg, "it ends with entry") {
		t.Errorf("%v", err)
	}
	if err := durable.WriteFile(filepath.Join(dir, raftDir, recoverFile), nil); err != nil {
		t.Fatal(err)
	}
	if err := start(); err != nil {
		t.Errorf("while a recovery is under way: %v", err)
	}
}

// TestDirectoryOfFormat2 opens a data directory that version 0.1.0 has written. It has format
// 3 while the node uses a journal, and format 2 again afterwards.
func TestDirectoryOfFormat2(t *testing.T) {
	fixture, err := zip.OpenReader("testdata/directory2.zip")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	if err := errors.Join(os.CopyFS(dir, fixture), fixture.Close()); err != nil {
		t.Fatal(err)
	}
	hasFormat := func(want string) {
		t.Helper()
		if got, err := os.ReadFile(filepath.Join(dir, "FORMAT")); err != nil || string(got) != "pemba store "+want+"\n" {
			t.Errorf("%q, want format %s: %v", got, want, err)
		}
	}
	r := open(t, Config{Dir: dir, Store: store.Config{MinFree: 1}})
	found, err := r.store.VerifyWith(t.Context(), store.VerifyOptions{})
	if err != nil || found.Relationships != 44 || found.Hash.String() != "3299e45faf2dbaabb3fc58c784818dc8" {
		t.Errorf("%+v, %v", found, err)
	}
	for i := range raftlog.DirectAppends {
		propose(t, r, Proposal{Tx: touch(t, fmt.Sprintf("document:new%d#viewer@user:anne", i))})
	}
	hasFormat("3")
	shut(t, r)
	hasFormat("2")
}

// failingLog is a log store that cannot be written.
type failingLog struct{ raft.LogStore }

func (failingLog) StoreLogs([]*raft.Log) error { return errors.New("input/output error") }

// TestLogFails checks that a node ends with a reason when it cannot write its log.
func TestLogFails(t *testing.T) {
	r := newReplica(Config{Logger: slog.New(slog.DiscardHandler), Now: time.Now})
	l := raftlog.OnDisk(failingLog{}, r.fail)
	if err := l.StoreLog(&raft.Log{Index: 1}); err == nil {
		t.Error("the entry was stored")
	}
	<-r.Failed()
	if err := r.usable(); err == nil || !strings.Contains(err.Error(), "the log cannot be written: input/output error") {
		t.Errorf("the node says %v", err)
	}
}
