package servecmd

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/testenv"
)

// endlessBody counts the bytes that a client has taken from it.
type endlessBody struct{ taken atomic.Int64 }

func (b *endlessBody) Read(p []byte) (int, error) {
	b.taken.Add(int64(len(p)))
	return len(p), nil
}

// TestUnreadBodiesLeaveRoom sends checks on an HTTP/2 connection whose imports are not being read.
func TestUnreadBodiesLeaveRoom(t *testing.T) {
	for _, secure := range []bool{false, true} {
		s := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/import" {
				<-r.Context().Done()
				return
			}
			_, _ = io.Copy(io.Discard, r.Body)
		}))
		s.Config.HTTP2 = http2Config()
		s.Config.Protocols = httpProtocols(secure)
		s.EnableHTTP2 = secure
		if secure {
			s.StartTLS()
		} else {
			s.Start()
			h2c := new(http.Protocols)
			h2c.SetUnencryptedHTTP2(true)
			s.Client().Transport.(*http.Transport).Protocols = h2c
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		post := func(path string, body io.Reader) error {
			r, err := http.NewRequestWithContext(ctx, http.MethodPost, s.URL+path, body)
			if err != nil {
				return err
			}
			resp, err := s.Client().Do(r)
			if err != nil {
				return err
			}
			return resp.Body.Close()
		}
		var imports sync.WaitGroup
		for i := range 8 {
			if err := post("/check", strings.NewReader("{}")); err != nil {
				t.Errorf("TLS %t, beside %d imports: %v", secure, i, err)
				break
			}
			body := new(endlessBody)
			imports.Go(func() { _ = post("/import", body) })
			testenv.Eventually(t, "the import fills its window", func() bool { return body.taken.Load() >= httpStreamWindow })
		}
		cancel()
		imports.Wait()
		s.Close()
	}
}
