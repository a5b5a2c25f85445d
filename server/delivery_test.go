package server_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
	consolev1 "github.com/pemba-authz/pemba/server/api/pemba/console/v1"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

const (
	longRelationships = 3300 // four pages of an export
	unreadExports     = 20   // together above the 32 MiB that abandoned responses may hold
)

// startLong starts a server with 512 MiB whose export is too large for any buffer.
func startLong(t *testing.T, idleTimeout time.Duration) *servertest.Harness {
	h := servertest.StartWithDefaultThresholds(t, func(c *server.Config) {
		c.Limits.Memory = 512 << 20
		c.Limits.SlowReader = idleTimeout
	})
	h.WriteSchema("definition user {} definition doc { relation viewer: user }")
	var texts []string
	for i := range longRelationships {
		texts = append(texts, fmt.Sprintf("doc:%01000d#viewer@user:%01000d", i, i))
		if len(texts) == 100 {
			h.Write(texts...)
			texts = nil
		}
	}
	return h
}

// largeCheck returns a unary request whose response has more than 2 MiB.
func largeCheck(t *testing.T) *v1.CheckBulkPermissionsRequest {
	item := &v1.CheckBulkPermissionsRequestItem{
		Resource: &v1.ObjectReference{ObjectType: "doc", ObjectId: strings.Repeat("d", 1000)}, Permission: "viewer",
		Subject: servertest.Subject(t, "user:"+strings.Repeat("u", 1000)),
	}
	return &v1.CheckBulkPermissionsRequest{Items: slices.Repeat([]*v1.CheckBulkPermissionsRequestItem{item}, 1100)}
}

// clientConn counts the resets that it receives, and can stop reading.
type clientConn struct {
	net.Conn
	resets *atomic.Int64
	deaf   func()
}

func (c clientConn) Read(p []byte) (int, error) {
	c.deaf()
	n, err := c.Conn.Read(p)
	c.resets.Add(int64(bytes.Count(p[:n], []byte{0, 0, 4, 3, 0})))
	return n, err
}

func TestUnreadResponsesAreReset(t *testing.T) {
	h := startLong(t, 200*time.Millisecond)
	for method, request := range map[string]any{
		v1.PermissionsService_ExportBulkRelationships_FullMethodName: &v1.ExportBulkRelationshipsRequest{OptionalLimit: 10_000},
		v1.PermissionsService_CheckBulkPermissions_FullMethodName:    largeCheck(t),
	} {
		var resets atomic.Int64
		conn, err := grpc.NewClient("passthrough:///pemba", grpc.WithTransportCredentials(insecure.NewCredentials()),
			grpc.WithStaticStreamWindowSize(64<<10), grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
				conn, err := h.Dialer(ctx)
				return clientConn{conn, &resets, func() {}}, err
			}))
		if err != nil {
			t.Fatal(err)
		}
		watch, err := v1.NewWatchServiceClient(conn).Watch(t.Context(), &v1.WatchRequest{})
		if err == nil {
			_, err = watch.Header()
		}
		if err != nil {
			t.Fatal(err)
		}
		var streams []grpc.ClientStream
		for range unreadExports {
			stream, err := conn.NewStream(t.Context(), &grpc.StreamDesc{ServerStreams: true}, method)
			if err != nil || stream.SendMsg(request) != nil {
				t.Fatalf("%s was not sent: %v", method, err)
			}
			streams = append(streams, stream)
		}
		testenv.Eventually(t, "the excess of "+method+" is reset", func() bool { return resets.Load() >= unreadExports-16 })
		wantEnds(t, method, streams)
		h.Write("doc:new#viewer@user:" + method[len(method)-5:])
		if _, err := watch.Recv(); err != nil {
			t.Errorf("an idle watch beside %s: %v", method, err)
		}
		if err := conn.Close(); err != nil {
			t.Error(err)
		}
	}
}

// wantEnds reads streams of which some, but not all, were reset.
func wantEnds(t *testing.T, method string, streams []grpc.ClientStream) {
	t.Helper()
	reset := 0
	for _, stream := range streams {
		var err error
		for err == nil {
			err = stream.RecvMsg(&v1.ReadSchemaRequest{}) // it has no fields, so any message fits
		}
		switch {
		case errors.Is(err, io.EOF):
		case status.Code(err) != codes.ResourceExhausted:
			t.Errorf("%s: %v", method, err)
		case !strings.Contains(err.Error(), "the client did not read"):
			reset++
		}
	}
	if reset == 0 || reset == len(streams) {
		t.Errorf("%s: %d of %d were reset", method, reset, len(streams))
	}
}

// web serves HTTP with small socket buffers, and counts the handlers that have returned.
type web struct {
	*httptest.Server
	returned atomic.Int64
}

func startWeb(t *testing.T, h *servertest.Harness) *web {
	side, err := h.Server.NewHTTP(server.HTTPConfig{})
	if err != nil {
		t.Fatal(err)
	}
	w := &web{}
	w.Server = httptest.NewUnstartedServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		side.ServeHTTP(out, r)
		w.returned.Add(1)
	}))
	w.Config.Protocols = new(http.Protocols)
	w.Config.Protocols.SetHTTP1(true)
	w.Config.Protocols.SetUnencryptedHTTP2(true)
	w.Config.ConnState = func(conn net.Conn, state http.ConnState) {
		if state == http.StateNew {
			_ = conn.(*net.TCPConn).SetWriteBuffer(64 << 10) // it fails only if the client has left
		}
	}
	h.Server.ReconnectWhenUnready(w.Config, insecure.NewCredentials())
	w.Start()
	t.Cleanup(func() {
		w.CloseClientConnections()
		w.Close()
		if err := side.Close(); err != nil {
			t.Error(err)
		}
	})
	return w
}

// client returns a client. Over HTTP/2, each stream has that window; a window of 0 selects HTTP/1.1.
func (w *web) client(window int, deaf func()) *http.Client {
	protocols := new(http.Protocols)
	protocols.SetHTTP1(window == 0)
	protocols.SetUnencryptedHTTP2(window > 0)
	return &http.Client{Transport: &http.Transport{
		Protocols: protocols, HTTP2: &http.HTTP2Config{MaxReceiveBufferPerStream: window},
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, network, address)
			if err != nil {
				return nil, err
			}
			return clientConn{conn, new(atomic.Int64), deaf}, conn.(*net.TCPConn).SetReadBuffer(128 << 10)
		},
	}}
}

func (w *web) post(t *testing.T, c *http.Client, path, body string) io.Reader {
	t.Helper()
	resp, err := c.Post(w.URL+path, "application/json", strings.NewReader(body))
	if err != nil || resp.StatusCode != http.StatusOK {
		t.Fatalf("%s: %v, %v", path, resp, err)
	}
	t.Cleanup(func() { _ = resp.Body.Close() }) // it was only read
	return resp.Body
}

const (
	exportPath = "/v1/relationships/exportbulk"
	exportBody = `{"optionalLimit": 10000}`
)

func stalled(t *testing.T, h *servertest.Harness) float64 {
	return servertest.Series(servertest.Scrape(t, &servertest.Port{Server: h.Server}))["pemba_overload_refused_total{stalled}"]
}

func TestUnreadHTTPResponsesAreEnded(t *testing.T) {
	h := startLong(t, 200*time.Millisecond)
	for name, window := range map[string]int{"HTTP/1.1": 0, "HTTP/2": 64 << 10} {
		for path, body := range map[string]string{exportPath: exportBody, "/v1/permissions/checkbulk": protojson.Format(largeCheck(t))} {
			t.Run(name+path, func(t *testing.T) {
				w := startWeb(t, h)
				c := w.client(window, func() {})
				before := stalled(t, h)
				watch := w.post(t, c, "/v1/watch", `{"optionalUpdateKinds": ["WATCH_KIND_INCLUDE_RELATIONSHIP_UPDATES", "WATCH_KIND_INCLUDE_CHECKPOINTS"]}`)
				for range 7 { // each holds at least 6 MiB
					w.post(t, c, path, body)
				}
				testenv.Eventually(t, "the excess is ended", func() bool { return w.returned.Load() >= 2 })
				if stalled(t, h) < before+2 {
					t.Error("the ended responses are not counted")
				}
				if w.returned.Load() >= 7 {
					t.Error("no response has stayed within the allowance")
				}
				h.Write(fmt.Sprintf("doc:new%d-%d#viewer@user:last", window, len(path)))
				var seen []byte
				for !bytes.Contains(seen, []byte(`"last"`)) {
					piece := make([]byte, 1<<10)
					n, err := watch.Read(piece)
					if err != nil {
						t.Fatalf("the watch: %v after %s", err, seen)
					}
					seen = append(seen, piece[:n]...)
				}
			})
		}
	}
}

// HTTP/2 cannot reset a stream on a connection that is not read.
func TestUnreadHTTP2ConnectionIsClosed(t *testing.T) {
	w := startWeb(t, startLong(t, 200*time.Millisecond))
	var deaf atomic.Bool
	c := w.client(1<<30, func() {
		if deaf.Load() {
			<-t.Context().Done()
		}
	})
	w.post(t, c, "/v1/watch", `{"optionalUpdateKinds": ["WATCH_KIND_INCLUDE_CHECKPOINTS"]}`)
	deaf.Store(true)
	const reads = 7
	sent := 0
	exceedAllowance := func() {
		sent += reads
		for range reads {
			go func() {
				if resp, err := c.Post(w.URL+exportPath, "application/json", strings.NewReader(exportBody)); err == nil {
					_ = resp.Body.Close() // it was not read
				}
			}()
		}
	}
	exceedAllowance()
	again := time.NewTicker(10 * time.Second)
	defer again.Stop()
	testenv.Eventually(t, "the handlers return", func() bool {
		returned := int(w.returned.Load())
		select {
		case <-again.C:
			if returned <= sent { // the excess was reset before the socket was full, and the rest may stay
				exceedAllowance()
			}
		default:
		}
		return returned > sent
	})
}

// slowReader passes at most 800 KiB a second for some time, so that a page outlasts the idle timeout.
type slowReader struct {
	io.Reader
	until time.Time
}

func (r slowReader) Read(p []byte) (int, error) {
	if time.Now().Before(r.until) {
		time.Sleep(20 * time.Millisecond)
		p = p[:min(len(p), 16<<10)]
	}
	return r.Reader.Read(p)
}

func TestSlowExportProgressesWithinAPage(t *testing.T) {
	h := startLong(t, 2*time.Second)
	w := startWeb(t, h)
	body := w.post(t, w.client(64<<10, func() {}), exportPath, exportBody)
	text, err := io.ReadAll(slowReader{body, time.Now().Add(3 * time.Second)})
	if got := bytes.Count(text, []byte(`"viewer"`)); got != longRelationships || err != nil || bytes.Contains(text, []byte(`"error"`)) {
		t.Errorf("%d relationships, %v; the end is %s", got, err, text[max(len(text)-300, 0):])
	}
}

func TestDiagnosisDuringAShortage(t *testing.T) {
	runtime.GC() // the live heap is unknown before the first collection
	h := servertest.Start(t, func(c *server.Config) { c.Limits.Memory = 1 })
	if _, err := h.Schemas.ReadSchema(t.Context(), &v1.ReadSchemaRequest{}); status.Code(err) != codes.ResourceExhausted {
		t.Fatalf("there is no shortage: %v", err)
	}
	for method, request := range map[string]any{
		pembav1.KeyService_ListKeys_FullMethodName:        &pembav1.ListKeysRequest{},
		pembav1.ClusterService_StateHash_FullMethodName:   &pembav1.StateHashRequest{},
		consolev1.NodeService_DescribeNode_FullMethodName: &consolev1.DescribeNodeRequest{},
		consolev1.NodeService_ReadSettings_FullMethodName: &consolev1.ReadSettingsRequest{},
		consolev1.NodeService_ReadLog_FullMethodName:      &consolev1.ReadLogRequest{},
		consolev1.NodeService_ReadSeries_FullMethodName:   &consolev1.ReadSeriesRequest{},
		consolev1.NodeService_Profile_FullMethodName:      &consolev1.ProfileRequest{Kind: consolev1.ProfileRequest_KIND_HEAP},
	} {
		if err := h.Conn.Invoke(t.Context(), method, request, &v1.ReadSchemaRequest{}); status.Code(err) == codes.ResourceExhausted {
			t.Errorf("%s: %v", method, err)
		}
	}
}
