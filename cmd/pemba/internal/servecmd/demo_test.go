package servecmd

import (
	"context"
	"encoding/csv"
	"net/http/httptest"
	"strings"
	"testing"

	"google.golang.org/grpc"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/portal"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// personnel takes people files as the portal does, and no larger ones.
type personnel struct {
	cli.Connection
	t     *testing.T
	files int
}

func (i *personnel) Invoke(_ context.Context, _ string, in, out any, _ ...grpc.CallOption) error {
	rows, err := csv.NewReader(strings.NewReader(in.(*portalv1.ImportUsersRequest).GetCsv())).ReadAll()
	if err != nil || len(rows)-1 > portal.MaxImportRows {
		i.t.Errorf("a file has %d rows, %v", len(rows)-1, err)
	}
	i.files++
	for _, row := range rows[1:] {
		out.(*portalv1.ImportUsersResponse).Rows = append(out.(*portalv1.ImportUsersResponse).Rows, &portalv1.ImportRow{Email: row[0], UserId: "id of " + row[0]})
	}
	return nil
}

// TestDemoHires makes a company that is larger than one file of people may be.
func TestDemoHires(t *testing.T) {
	conn := &personnel{t: t}
	d := &demo{App: &cli.App{}, size: demoSize{users: 2*portal.MaxImportRows + 4}, conn: conn}
	if err := d.hire(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, p := range d.people {
		if p.id != "id of "+p.email {
			t.Fatalf("%s has the id %q", p.email, p.id)
		}
	}
	if conn.files != 3 {
		t.Errorf("%d files were imported, want 3", conn.files)
	}
}

func TestDemoAvoidsBusyPorts(t *testing.T) {
	busy := httptest.NewServer(nil)
	defer busy.Close()
	addr, flags := busy.Listener.Addr().String(), DemoCommand(&cli.App{}).Flags()
	if err := flags.Set("grpc-addr", addr); err != nil {
		t.Fatal(err)
	}
	f := demoFlags{grpcAddr: addr, httpAddr: addr, metricsAddr: addr, modelerAddr: addr}
	if f.avoidBusyPorts(flags); f.grpcAddr != addr || f.httpAddr != "127.0.0.1:0" {
		t.Errorf("want the given address kept and the default replaced: %+v", f)
	}
}
