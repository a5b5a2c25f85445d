package decisionlog_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/request/decisionlog"
	"github.com/pemba-authz/pemba/internal/testenv/faketime"
)

// writes keeps the text of each write.
type writes chan string

func (w writes) Write(p []byte) (int, error) {
	w <- string(p)
	return len(p), nil
}

// expect requires one write with the records of these documents, in this order.
func (w writes) expect(t *testing.T, ids ...string) {
	t.Helper()
	synctest.Wait()
	if len(w) != 1 {
		t.Fatalf("%d writes, want one with %v", len(w), ids)
	}
	lines := strings.Split(strings.TrimSpace(<-w), "\n")
	if len(lines) != len(ids) {
		t.Fatalf("the write has %q, want %v", lines, ids)
	}
	for i, id := range ids {
		if !strings.Contains(lines[i], `"document:`+id+`"`) {
			t.Errorf("line %d is %s, want document %s", i, lines[i], id)
		}
	}
}

func TestRecordsAccumulateBriefly(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		sink := make(writes, 10)
		l, err := decisionlog.Open(decisionlog.Config{To: decisionlog.ToWriter(sink), Sample: 1})
		must(t, err)
		l.Add(record("first"))
		sink.expect(t, "first")
		for _, id := range []string{"a", "b", "c"} {
			l.Add(record(id))
			synctest.Wait()
		}
		time.Sleep(10 * time.Millisecond)
		sink.expect(t, "a", "b", "c")
		l.Add(record("last"))
		must(t, l.Close())
		sink.expect(t, "last")
	})
}

// The clock stands still in this test, so the writer only runs if the backlog wakes it.
func TestAccumulatingDropsNothing(t *testing.T) {
	for _, c := range []struct{ queue, contextual int }{{1, 0}, {64, 0}, {64, 500}} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			faketime.Test(t, func(t *testing.T) {
				const records = 100
				l, err := decisionlog.Open(decisionlog.Config{To: decisionlog.ToWriter(make(writes, records)), Sample: 1, Queue: c.queue})
				must(t, err)
				r := record("plan")
				r.Contextual = make([]engine.Relationship, c.contextual)
				for range records {
					l.Add(r)
					synctest.Wait()
				}
				must(t, l.Close())
				if written, full, failed := l.Counts(); written != records {
					t.Errorf("written %d, no room %d, failed %d; want all %d written", written, full, failed, records)
				}
			})
		})
	}
}

// Records that are queued at Close lose their paths, so they must not be held back.
func TestPathsDoNotAccumulate(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		sink := make(writes, 10)
		l, err := decisionlog.Open(decisionlog.Config{To: decisionlog.ToWriter(sink), Sample: 1, Paths: true})
		must(t, err)
		for _, id := range []string{"a", "b"} {
			l.Add(record(id))
			sink.expect(t, id)
		}
		must(t, l.Close())
	})
}
