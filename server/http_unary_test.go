package server_test

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/netip"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/internal/request/checkjson"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
)

// routeLog keeps the log line of the last call, and whether the gateway routed it.
type routeLog struct {
	slog.Handler
	line      atomic.Value
	byGateway atomic.Bool
}

func (l *routeLog) Enabled(context.Context, slog.Level) bool { return true }

func (l *routeLog) Handle(ctx context.Context, r slog.Record) error {
	if r.Message != "call" {
		return nil
	}
	line := ""
	for attr := range r.Attrs {
		if attr.Key != "ms" && attr.Key != "slow" && attr.Key != "trace" {
			line += " " + attr.String()
		}
	}
	l.line.Store(line)
	_, byGateway := runtime.RPCMethod(ctx)
	l.byGateway.Store(byGateway)
	return nil
}

// bothRoutes sends each request by its unary route and by the gateway.
type bothRoutes struct {
	*servertest.ScopeServer
	t   *testing.T
	log *routeLog
}

func startBothRoutes(t *testing.T) bothRoutes {
	log := &routeLog{Handler: slog.DiscardHandler}
	return bothRoutes{t: t, log: log, ScopeServer: servertest.StartScopeServer(t, func(c *server.Config) {
		c.Logger = slog.New(log)
		c.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")}
		c.Limits.Message = 64 << 10
	})}
}

func rootHeader() http.Header { return http.Header{"Authorization": {"Bearer root"}} }

// outcome returns the status, header, body and log line of a request.
func (b bothRoutes) outcome(target, body string, header http.Header) string {
	b.log.line.Store("")
	b.log.byGateway.Store(false)
	resp, text := b.Web.Do(b.t, http.MethodPost, target, body, header)
	resp.Header.Del("Date")
	if resp.Header.Get("Pemba-Staleness-Ms") != "" {
		resp.Header.Set("Pemba-Staleness-Ms", "some")
	}
	return fmt.Sprintln(resp.StatusCode, resp.Header, text, b.log.line.Load())
}

// compare returns the outcome, and whether the request avoided the gateway.
func (b bothRoutes) compare(target, body string, header http.Header) (outcome string, direct bool) {
	b.t.Helper()
	header.Set("X-Request-Id", "same")
	outcome = b.outcome(target, body, header)
	direct = !b.log.byGateway.Load()
	escaped := fmt.Sprintf("/%%%X%s", target[1], target[2:]) // no unary route matches an escaped path
	if want := b.outcome(escaped, body, header); outcome != want {
		b.t.Errorf("%s %.200s\n got %s\nwant %s", target, body, outcome, want)
	}
	return outcome, direct
}

func (b bothRoutes) create(target, body, field string) string {
	b.t.Helper()
	_, text := b.Web.Do(b.t, http.MethodPost, target, body, rootHeader())
	var fields map[string]any
	if err := json.Unmarshal([]byte(text), &fields); err != nil || fields[field] == nil {
		b.t.Fatalf("%s: %s", target, text)
	}
	return fmt.Sprint(fields[field])
}

func TestUnaryRoutesRefuseAsTheGateway(t *testing.T) {
	b := startBothRoutes(t)
	for _, m := range b.Methods {
		verb, route, _ := httpRoute(m)
		if verb != http.MethodPost || m.IsStreamingClient() || m.IsStreamingServer() || strings.HasPrefix(route, "/portal/") {
			continue
		}
		for _, body := range []string{``, `{}`, `{`, `{"storeId":"x"}`, `{"dryRun":1} {}`} {
			b.compare(route, body, http.Header{})
		}
		b.compare(route+"?store_id=x", `{}`, http.Header{})
	}
	// The JSON is within the limit of messages, but the message is not.
	expanding := `{"context":{"a":[` + strings.Repeat("1,", 8<<10) + `1]}}`
	for _, route := range []string{"/v1/permissions/check", "/stores/" + someStore + "/check", "/stores/%FF/check"} {
		for _, body := range []string{`{}`, `{"store_id":"other"}`, expanding} {
			b.compare(route, body, rootHeader())
		}
	}
	header := rootHeader()
	header.Set("TE", "trailers")
	if resp, _ := b.Web.Do(t, http.MethodPost, "/v1/permissions/checkbulk", `{}`, header); len(resp.Trailer) == 0 {
		t.Error("a client that asks for trailers gets none")
	}
}

func TestEveryRouteSeesTheProxiedAddress(t *testing.T) {
	b := startBothRoutes(t)
	header := http.Header{"Content-Type": {"application/json"}, "X-Forwarded-For": {"192.0.2.1", "192.0.2.2"}}
	for _, route := range []string{"/v1/permissions/check", "/stores/" + someStore + "/check", "/access/v1/evaluation"} {
		if outcome, _ := b.compare(route, `{}`, header.Clone()); !strings.Contains(outcome, "peer=192.0.2.2") {
			t.Errorf("%s: %s", route, outcome)
		}
	}
}

func TestStoreChecksHaveTheHeadersOfTheGateway(t *testing.T) {
	b := startBothRoutes(t)
	store := b.create("/stores", `{"name":"headers"}`, "id")
	model := b.create("/stores/"+store+"/authorization-models", `{"schema_version":"1.1","type_definitions":[{"type":"user"},
		{"type":"document","relations":{"viewer":{"this":{}}},"metadata":{"relations":{"viewer":
			{"directly_related_user_types":[{"type":"user"}]}}}}]}`, "authorization_model_id")
	const key = `"tuple_key":{"object":"document:1","relation":"viewer","user":"user:jo"}`
	past := rootHeader()
	past.Set("Pemba-At", b.Head())
	for route, body := range map[string]string{
		"/check":       `{` + key + `}`,
		"/batch-check": `{"checks":[{` + key + `,"correlation_id":"1"}],"consistency":"HIGHER_CONSISTENCY"}`,
	} {
		for _, header := range []http.Header{rootHeader(), past} {
			outcome, direct := b.compare("/stores/"+store+route, body, header)
			if !direct || !strings.HasPrefix(outcome, "200 ") || !strings.Contains(outcome, model) {
				t.Errorf("%s avoided the gateway: %t; outcome: %s", route, direct, outcome)
			}
		}
	}
}

// TestRecordedClientsTakeTheFastPath replays what clients sent, directly and through the shipped nginx file.
func TestRecordedClientsTakeTheFastPath(t *testing.T) {
	b := startBothRoutes(t)
	b.create("/v1/schema/write", `{"schema":"definition user {}\ndefinition document { relation viewer: user }"}`, "writtenAt")
	store := b.create("/stores", `{"name":"recorded"}`, "id")
	model := b.create("/stores/"+store+"/authorization-models", `{"schema_version":"1.1","type_definitions":[{"type":"user"},
		{"type":"document","relations":{"viewer":{"this":{}}},"metadata":{"relations":{"viewer":
			{"directly_related_user_types":[{"type":"user"},{"type":"user","condition":"office"}]}}}}],
		"conditions":{"office":{"name":"office","expression":"hour < 17","parameters":{"hour":{"type_name":"TYPE_NAME_INT"}}}}}`, "authorization_model_id")
	ids := strings.NewReplacer("01HSTXRE000000000000000000", store, "01HMXDE1000000000000000000", model, "ZEDTOKEN", b.Head(), "secret", "root")
	for _, client := range []string{"curl", "openfga-go-sdk", "openfga-js-sdk", "typescript-client"} {
		recorded, err := os.ReadFile(filepath.Join("testdata", "recorded", client+".http"))
		if err != nil {
			t.Fatal(err)
		}
		for _, text := range strings.Split(ids.Replace(string(recorded)), "POST ")[1:] {
			in := bufio.NewReader(strings.NewReader("POST " + text))
			r, err := http.ReadRequest(in)
			if err != nil {
				t.Fatal(err)
			}
			body, _ := io.ReadAll(in) // a string cannot fail; the new ids have outdated Content-Length
			if !checkjson.Unmarshal(body, checkRequestFor(r.URL.Path)) {
				t.Errorf("%s: the general parser is needed for %s", client, body)
			}
			outcome, direct := b.compare(r.URL.Path, string(body), r.Header)
			if !direct || !b.log.byGateway.Load() || !strings.HasPrefix(outcome, "200 ") {
				t.Errorf("%s: %s\navoided the gateway: %t; outcome: %s", client, text, direct, outcome)
			}
		}
	}
}

func checkRequestFor(route string) proto.Message {
	switch {
	case route == "/v1/permissions/check":
		return &v1.CheckPermissionRequest{}
	case route == "/v1/permissions/checkbulk":
		return &v1.CheckBulkPermissionsRequest{}
	case path.Base(route) == "check":
		return &fga.CheckRequest{}
	}
	return &fga.BatchCheckRequest{}
}
