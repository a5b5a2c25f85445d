package archive

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"time"

	"github.com/pemba-authz/pemba/internal/backup"
	"github.com/pemba-authz/pemba/internal/backup/objstore"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv"
)

// interrupted ends the download of one object with an error.
type interrupted struct {
	objstore.Store
	name string
	err  error
}

func (s interrupted) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	switch {
	case !strings.HasSuffix(name, s.name):
		return s.Store.Get(ctx, name)
	case errors.Is(s.err, os.ErrPermission):
		return nil, s.err
	}
	data, err := readAll(ctx, s.Store, name)
	return io.NopCloser(io.MultiReader(bytes.NewReader(data[:len(data)/2]), iotest.ErrReader(s.err))), err
}

func TestTransferErrorIsNotDamage(t *testing.T) {
	h := start(t)
	h.step()
	h.ahead = time.Hour
	h.step()
	h.step()
	c := h.catalog()
	for _, o := range []object{c.fulls[1], c.segments[1]} {
		for _, cause := range []error{io.ErrUnexpectedEOF, io.EOF, os.ErrPermission} {
			c.in = interrupted{h.To, o.name(), cause}
			withScratch(t, func(s *store.Store) {
				r, err := c.Restore(t.Context(), s, h.Key, Target{})
				if _, damage := errors.AsType[*Error](err); damage || !errors.Is(err, errTransfer) || len(r.Skipped) > 0 {
					t.Errorf("restore with %v in %s: %v, skipped %v", cause, o.dir, err, r.Skipped)
				}
				if faults, err := c.Verify(t.Context(), s, h.Key); len(faults) > 0 || !errors.Is(err, errTransfer) {
					t.Errorf("verify with %v in %s: %v, faults %v", cause, o.dir, err, faults)
				}
			})
		}
	}
}

// counted counts the segments that are listed.
type counted struct {
	objstore.Store
	listed int
}

func (s *counted) List(ctx context.Context, dir, after string) ([]objstore.Entry, error) {
	all, err := s.Store.List(ctx, dir, after)
	if strings.HasSuffix(dir, changesDir) {
		s.listed += len(all)
	}
	return all, err
}

func TestAuditListsNewSegments(t *testing.T) {
	h := start(t)
	for range fewSegments + 1 {
		h.step()
	}
	to := &counted{Store: h.To}
	h.To = to
	h.step()
	if h.step(); to.listed != 2 {
		t.Errorf("%d segments were listed for 2 new ones", to.listed)
	}
	must(t, os.Remove(h.file(h.catalog().segments[0])))
	h.ahead = h.FullEvery / completeAudits
	h.restores(Target{}, h.step())
}

func TestFailingFullBackupIsReported(t *testing.T) {
	h := start(t)
	var repaired atomic.Bool
	h.To = hooked{h.To, func(name string, r io.Reader) io.Reader {
		if strings.Contains(name, fullDir) && !repaired.Load() {
			return iotest.ErrReader(os.ErrPermission)
		}
		return r
	}}
	h.Shipper = Start(h.replica, h.Config)
	defer h.Close()
	warning := func() string {
		c, err := h.replica.Cluster(t.Context())
		must(t, err)
		return c.Members[0].BackupWarning
	}
	testenv.Eventually(t, "the member reports it", func() bool { return strings.Contains(warning(), "permission denied") })
	last := h.write()
	testenv.Eventually(t, "the write is shipped", func() bool { return h.catalog().marked == last.Revision })
	if warning() == "" {
		t.Error("a segment ends the warning about the full backup")
	}
	repaired.Store(true)
	testenv.Eventually(t, "the warning ends", func() bool { return warning() == "" })
}

func TestHangingBackupIsReported(t *testing.T) {
	s := &Shipper{active: true, safe: time.Now().Add(-time.Minute)}
	if s.Warning() == "" {
		t.Error("no warning after a minute without a result")
	}
}

func TestPredecessors(t *testing.T) {
	h := start(t)
	same, other := &PredecessorSearch{In: h.To, Name: "node-1"}, &PredecessorSearch{In: h.To, Name: "other"}
	finds := func(s *PredecessorSearch, want int) {
		t.Helper()
		if found, err := s.Find(t.Context()); err != nil || len(found) != want {
			t.Fatalf("%s finds %v, want %d: %v", s.Name, found, want, err)
		}
	}
	finds(same, 0)
	h.step()
	finds(same, 1)
	finds(other, 0)

	m := h.catalog().end
	markWithoutNames := func() { // as 0.3.0 does
		m.Members, m.Checksum = nil, m.sum()
		data, err := json.Marshal(m)
		must(t, errors.Join(err, h.put(t.Context(), markerName(h.timeline(), h.node), data)))
	}
	markWithoutNames()
	finds(other, 1)
	m.Confirmed += 1000
	markWithoutNames()
	finds(other, 0)

	other.In = interrupted{h.To, ".json", os.ErrPermission}
	if _, err := other.Find(t.Context()); err == nil {
		t.Error("an unreadable marker is ignored")
	}
}

func TestDamageUnderEarlierKey(t *testing.T) {
	h, old := start(t), newKey(t)
	h.Key = old
	h.step()
	h.Key = newKey(t)
	h.step()
	both, err := backup.ParseKey(old.Secret.String() + "\n" + h.Key.Secret.String())
	must(t, err)
	h.Key = both
	h.verifies(0)
	full := h.catalog().fulls[0]
	data, err := os.ReadFile(h.file(full))
	must(t, errors.Join(err, os.WriteFile(h.file(full), bytes.Replace(data, []byte("X25519"), []byte("Y25519"), 1), 0o600)))
	h.refuses(Target{Revision: full.Revision}, "encryption header is damaged")
}
