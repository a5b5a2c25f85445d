package servecmd

import (
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

type logLines chan string

func (l logLines) Write(line []byte) (int, error) {
	l <- string(line)
	return len(line), nil
}

func TestHTTPErrorLevels(t *testing.T) {
	lines := make(logLines, 10)
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic("broken") }))
	s.Config.ErrorLog = httpErrorLog(slog.New(slog.NewJSONHandler(lines, &slog.HandlerOptions{Level: slog.LevelDebug})))
	s.StartTLS()
	defer s.Close()
	expect := func(event, level string) {
		t.Helper()
		if line := <-lines; !strings.Contains(line, `"level":"`+level+`"`) {
			t.Errorf("%s: %s, want the level %s", event, line, level)
		}
	}

	probe, err := net.Dial("tcp", s.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	_ = probe.Close()
	expect("a TCP probe", "DEBUG")

	if response, err := s.Client().Get("http://" + s.Listener.Addr().String()); err == nil {
		_ = response.Body.Close()
	}
	expect("a client without TLS", "WARN")

	if response, err := s.Client().Get(s.URL); err == nil {
		_ = response.Body.Close()
	}
	expect("a panic", "ERROR")
}
