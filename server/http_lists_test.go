package server_test

import (
	"bytes"
	"io"
	"net/http"
	"testing"
	"time"

	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
)

const (
	readPath = "/v1/relationships/read"
	readBody = `{"relationshipFilter": {"resourceType": "doc"}}`
)

func TestUnreadHTTPListStalls(t *testing.T) {
	h := startLong(t, 200*time.Millisecond)
	w := startWeb(t, h)
	body := w.post(t, w.client(64<<10, func() {}), readPath, readBody)
	testenv.Eventually(t, "the list is ended", func() bool { return stalled(t, h) == 1 })
	text, err := io.ReadAll(body)
	if err != nil || !bytes.Contains(text, []byte("the client did not read")) {
		t.Errorf("%v; the end is %s", err, text[max(len(text)-300, 0):])
	}
	if len(text) > 1<<20 {
		t.Errorf("%d bytes were buffered", len(text))
	}
}

func TestSlowHTTPListIsComplete(t *testing.T) {
	w := startWeb(t, startLong(t, 2*time.Second))
	body := w.post(t, w.client(64<<10, func() {}), readPath, readBody)
	text, err := io.ReadAll(slowReader{body, time.Now().Add(3 * time.Second)})
	if got := bytes.Count(text, []byte(`"viewer"`)); got != longRelationships || err != nil || bytes.Contains(text, []byte(`"error"`)) {
		t.Errorf("%d relationships, %v; the end is %s", got, err, text[max(len(text)-300, 0):])
	}
}

func TestHTTPListEndsWithItsClient(t *testing.T) {
	h := startLong(t, time.Hour)
	w := startWeb(t, h)
	w.post(t, w.client(0, func() {}), readPath, readBody)
	w.CloseClientConnections()
	testenv.Eventually(t, "the handler returns", func() bool { return h.Server.RunningStreams() == 0 })
}

func TestHTTPListsHaveSpans(t *testing.T) {
	recorder := tracetest.NewSpanRecorder()
	provider := sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(recorder))
	w := servertest.StartHTTP(t, server.HTTPConfig{}, func(c *server.Config) { c.Tracing = provider })
	w.WriteSchema("definition user {} definition doc { relation viewer: user }")
	w.Write("doc:a#viewer@user:ana")
	for _, c := range []struct{ trace, path, body string }{
		{"0af7651916cd43dd8448eb211c80319c", "/v1/permissions/resources", `{"resourceObjectType":"doc","permission":"viewer","subject":{"object":{"objectType":"user","objectId":"ana"}}}`},
		{"1af7651916cd43dd8448eb211c80319c", "/access/v1/search/resource", `{"resource":{"type":"doc"},"action":{"name":"viewer"},"subject":{"type":"user","id":"ana"}}`},
	} {
		header := http.Header{"Traceparent": {"00-" + c.trace + "-b7ad6b7169203331-01"}, "Content-Type": {"application/json"}}
		if resp, body := w.Do(t, http.MethodPost, c.path, c.body, header); resp.StatusCode != http.StatusOK {
			t.Fatalf("%s: %s", c.path, body)
		}
		wanted := map[string]bool{"authzed.api.v1.PermissionsService/LookupResources": true, "replica.Snapshot": true}
		for _, span := range recorder.Ended() {
			if span.SpanContext().TraceID().String() == c.trace {
				delete(wanted, span.Name())
			}
		}
		if len(wanted) > 0 {
			t.Errorf("%s lacks the spans %v", c.path, wanted)
		}
	}
}
