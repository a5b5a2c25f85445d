package unread

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

// TestBodyWaitsForHandler pauses the handler for longer than the idle timeout: before it reads,
// between two reads, and after the body has ended, as a watch does.
func TestBodyWaitsForHandler(t *testing.T) {
	const idle = time.Second
	const size = 4 << 20 // more than the windows hold
	for name, http2 := range map[string]bool{"http1": false, "http2": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := httptest.NewUnstartedServer(http.HandlerFunc(func(to http.ResponseWriter, r *http.Request) {
				var w Writer
				w.Begin(&Ledger{config: Config{IdleTimeout: idle}}, to, r)
				defer w.Finish()
				r = w.TimeBody()
				for range 2 {
					time.Sleep(idle * 6 / 5)
					if _, err := io.CopyN(io.Discard, r.Body, size/2); err != nil {
						t.Errorf("reading the body: %v", err)
					}
				}
				if _, err := r.Body.Read(make([]byte, 1)); err != io.EOF {
					t.Errorf("at the end of the body: %v", err)
				}
				time.Sleep(idle * 6 / 5)
				if err := r.Context().Err(); err != nil {
					t.Errorf("after the body: %v", err)
				}
			}))
			s.EnableHTTP2 = http2
			s.StartTLS()
			defer s.Close()
			resp, err := s.Client().Post(s.URL, "text/plain", strings.NewReader(strings.Repeat("x", size)))
			if err != nil {
				t.Fatal(err)
			}
			_ = resp.Body.Close()
		})
	}
}
