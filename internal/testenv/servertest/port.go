package servertest

import (
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/request/grpcconn"
	"github.com/pemba-authz/pemba/server"
)

// Port is a server on a port of the loopback interface.
type Port struct {
	*server.Server
	addr string
	Logs *PortLog
}

// PortLog is a log that tests can read.
type PortLog struct {
	mu  sync.Mutex
	buf strings.Builder
}

// Write implements io.Writer.
func (w *PortLog) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.buf.Write(p)
}

// Text returns all that was logged.
func (w *PortLog) Text() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.buf.String()
}

// Listen starts a server on a port.
func Listen(t *testing.T, change func(*server.Config), options ...grpc.ServerOption) *Port {
	t.Helper()
	r, err := replica.Open(t.Context(), replica.Config{InMemory: true, Store: SmallStore, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	p := &Port{Logs: &PortLog{}}
	config := server.Config{
		Replica: r, Logger: slog.New(slog.NewTextHandler(p.Logs, &slog.HandlerOptions{Level: slog.LevelDebug})),
	}
	if change != nil {
		change(&config)
	}
	if p.Server, err = server.New(config); err != nil {
		t.Fatal(err)
	}
	listener, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p.addr = listener.Addr().String()
	g := grpc.NewServer(append(append(p.Options(), grpcconn.Plaintext()), options...)...)
	p.Register(g)
	var serving sync.WaitGroup
	serving.Go(func() {
		if err := g.Serve(listener); err != nil && !errors.Is(err, grpc.ErrServerStopped) { // Serve was called after Stop
			t.Errorf("serving: %v", err)
		}
	})
	t.Cleanup(func() {
		g.Stop()
		serving.Wait()
		p.Close()
		if err := r.Close(); err != nil {
			t.Error(err)
		}
	})
	return p
}

// Dial connects to a port, in plain text unless there are options.
func (p *Port) Dial(t *testing.T, options ...grpc.DialOption) *grpc.ClientConn {
	t.Helper()
	if len(options) == 0 {
		options = []grpc.DialOption{grpc.WithTransportCredentials(insecure.NewCredentials())}
	}
	conn, err := grpc.NewClient(p.addr, options...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := conn.Close(); err != nil {
			t.Error(err)
		}
	})
	return conn
}

// Scrape reads the metrics as Prometheus does.
func Scrape(t *testing.T, p *Port) map[string]*dto.MetricFamily {
	t.Helper()
	out := httptest.NewRecorder()
	p.MetricsHandler().ServeHTTP(out, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(out.Body)
	if err != nil || out.Code != http.StatusOK {
		t.Fatalf("%d, %v", out.Code, err)
	}
	return families
}

// Series returns all values, by the name and labels of the metric.
func Series(families map[string]*dto.MetricFamily) map[string]float64 {
	all := map[string]float64{}
	for _, f := range families {
		for _, m := range f.Metric {
			var labels []string
			for _, l := range m.Label {
				labels = append(labels, l.GetValue())
			}
			value := m.GetCounter().GetValue() + m.GetGauge().GetValue() + m.GetUntyped().GetValue()
			all[f.GetName()+"{"+strings.Join(labels, " ")+"}"] = value
		}
	}
	return all
}

// FillDocuments writes a schema and n relationships.
func FillDocuments(t *testing.T, conn *grpc.ClientConn, n int) {
	t.Helper()
	schema := "definition user {}\ndefinition document {\n\trelation viewer: user\n\tpermission view = viewer\n}\n"
	if _, err := v1.NewSchemaServiceClient(conn).WriteSchema(t.Context(), &v1.WriteSchemaRequest{Schema: schema}); err != nil {
		t.Fatal(err)
	}
	stream, err := v1.NewPermissionsServiceClient(conn).ImportBulkRelationships(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var batch []*v1.Relationship
	for i := range n {
		batch = append(batch, &v1.Relationship{
			Resource: &v1.ObjectReference{ObjectType: "document", ObjectId: strings.Repeat("d", 1+i%500) + string(rune('a'+i/500%26)) + string(rune('a'+i/13000))},
			Relation: "viewer",
			Subject:  &v1.SubjectReference{Object: &v1.ObjectReference{ObjectType: "user", ObjectId: "ana"}},
		})
		if len(batch) == 1000 || i == n-1 {
			if err := stream.Send(&v1.ImportBulkRelationshipsRequest{Relationships: batch}); err != nil {
				break
			}
			batch = nil
		}
	}
	if _, err := stream.CloseAndRecv(); err != nil {
		t.Fatal(err)
	}
}

// RefusedWatch opens a watch that should be refused.
func RefusedWatch(t *testing.T, conn *grpc.ClientConn) error {
	t.Helper()
	stream, err := v1.NewWatchServiceClient(conn).Watch(t.Context(), &v1.WatchRequest{})
	if err != nil {
		return err
	}
	_, err = stream.Recv()
	return err
}
