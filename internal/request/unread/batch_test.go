package unread

import (
	"bufio"
	"errors"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/faketime"
)

// client is a ResponseWriter whose bytes arrive when they are flushed.
type client struct {
	http.ResponseWriter
	failure error // of every flush

	mu       sync.Mutex
	buffered []byte
	arrived  string
	calls    int
}

func (c *client) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.calls++
	c.buffered = append(c.buffered, p...)
	return len(p), nil
}

func (c *client) FlushError() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.calls++
	c.arrived = string(c.buffered)
	return c.failure
}

// after returns what has arrived, and in how many calls, after a pause.
func (c *client) after(pause time.Duration) (arrived string, calls int) {
	time.Sleep(pause)
	synctest.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.arrived, c.calls
}

func batching(to http.ResponseWriter, r *http.Request) *Writer {
	w := &Writer{}
	w.Begin(newNode().Ledger, to, r)
	w.Batch()
	return w
}

func send(w *Writer, result string) error {
	_, err := io.WriteString(w, result)
	return errors.Join(err, w.FlushError())
}

func mustSend(t *testing.T, w *Writer, result string) {
	t.Helper()
	if err := send(w, result); err != nil {
		t.Error(err)
	}
}

func TestBatchHoldsNoResultLong(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		c := &client{}
		w := batching(c, &http.Request{})
		mustSend(t, w, "a")
		if arrived, _ := c.after(0); arrived != "a" {
			t.Fatalf("of the first result, %q has arrived", arrived)
		}
		for sent := 2; sent <= 100; sent++ { // later results must not postpone earlier ones
			mustSend(t, w, "b")
			if arrived, _ := c.after(time.Millisecond); sent-len(arrived) >= 10 {
				t.Fatalf("%d of %d results have arrived", len(arrived), sent)
			}
		}
		mustSend(t, w, "c")
		w.Finish()
		arrived, calls := c.after(0)
		if len(arrived) != 101 || calls > 50 {
			t.Errorf("%d results arrived in %d calls", len(arrived), calls)
		}
		w.batch.flushDue() // a timer that fired just before the end
		if _, later := c.after(time.Second); later != calls {
			t.Error("the response was used after the end of the handler")
		}
	})
}

func TestBatchReportsFailureOfTimer(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		c := &client{}
		w := batching(c, &http.Request{})
		mustSend(t, w, "a")
		c.failure = io.ErrClosedPipe
		mustSend(t, w, "b")
		_, calls := c.after(time.Second)
		if err := send(w, "c"); !errors.Is(err, c.failure) {
			t.Errorf("the next result got %v", err)
		}
		w.Finish()
		if _, later := c.after(time.Second); later != calls {
			t.Error("the response was used after a failure")
		}
	})
}

// overBothProtocols gives read the body that write produces, over HTTP/1.1 and HTTP/2.
func overBothProtocols(t *testing.T, write func(*testing.T, *Writer), read func(*testing.T, io.Reader)) {
	for _, protocol := range []string{"HTTP/1.1", "HTTP/2.0"} {
		t.Run(protocol, func(t *testing.T) {
			server := httptest.NewUnstartedServer(http.HandlerFunc(func(to http.ResponseWriter, r *http.Request) {
				w := batching(to, r)
				defer w.Finish()
				write(t, w)
			}))
			if protocol == "HTTP/2.0" {
				server.EnableHTTP2 = true
				server.StartTLS()
			} else {
				server.Start() // closing a blocked connection of TLS would take seconds
			}
			defer server.Close()
			resp, err := server.Client().Get(server.URL)
			if err != nil || resp.Proto != protocol {
				t.Fatal(resp, err)
			}
			defer func() { _ = resp.Body.Close() }()
			read(t, resp.Body)
		})
	}
}

func TestBatchKeepsBytes(t *testing.T) {
	random := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	var results []string
	for i := range 500 {
		size := random.IntN(600)
		if random.IntN(40) == 0 {
			size = pieceSize - 1 + random.IntN(3)
		}
		results = append(results, strings.Repeat(string(rune('a'+i%26)), size))
	}
	overBothProtocols(t, func(t *testing.T, w *Writer) {
		for i, result := range results {
			w.Header().Set("Late", "1") // as the gateway does
			mustSend(t, w, result)
			if i%100 == 99 {
				time.Sleep(batchDelay) // so that the timer and the handler meet
			}
		}
		if _, err := io.WriteString(w, "an error, which is not flushed"); err != nil {
			t.Error(err)
		}
	}, func(t *testing.T, body io.Reader) {
		got, err := io.ReadAll(body)
		if want := strings.Join(results, "") + "an error, which is not flushed"; err != nil || string(got) != want {
			t.Errorf("got %d bytes that differ from the %d written; error %v", len(got), len(want), err)
		}
	})
}

func TestBatchDeliversWhileHandlerIsBlocked(t *testing.T) {
	received := make(chan struct{}, 1)
	overBothProtocols(t, func(t *testing.T, w *Writer) {
		for range 3 {
			mustSend(t, w, "result\n")
			select {
			case <-received:
			case <-time.After(20 * time.Second):
				t.Error("a result was held back")
				return
			}
		}
	}, func(t *testing.T, body io.Reader) {
		for lines := bufio.NewScanner(body); lines.Scan(); {
			received <- struct{}{}
		}
	})
}

func TestLedgerEndsBatchThatIsNotRead(t *testing.T) {
	writers := make(chan *Writer, 1)
	ended := make(chan struct{}, 1)
	overBothProtocols(t, func(t *testing.T, w *Writer) {
		result := strings.Repeat("a", 1000)
		err := send(w, result)
		writers <- w
		for err == nil {
			err = send(w, result)
		}
		ended <- struct{}{}
	}, func(t *testing.T, _ io.Reader) {
		response := httpResponse{<-writers}
		var last State
		testenv.Eventually(t, "the response waits", func() bool {
			before := last
			last = response.State()
			return last.Waiting && last == before
		})
		if last.Bytes < 2*pieceSize {
			t.Errorf("the ledger counts only %d bytes", last.Bytes)
		}
		response.End()
		select {
		case <-ended:
		case <-time.After(20 * time.Second):
			t.Error("the handler is still blocked")
		}
	})
}
