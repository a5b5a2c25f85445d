package clustercmd

import (
	"archive/zip"
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/internal/backup"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	consolev1 "github.com/pemba-authz/pemba/server/api/pemba/console/v1"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

const (
	bundleLogLines = 1_000            // the most that a node keeps for readers
	bundlePatience = 15 * time.Second // for each question: a node that is in trouble may hang
)

// bundleJSON is what became of a bundle, as data.
type bundleJSON struct {
	File    string   `json:"file"`
	Members int      `json:"members"` // that gave all they were asked for
	Missing []string `json:"missing"` // what could not be had, and why
}

func bundleCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "bundle [FILE]",
		Short: "Collect data from every member for a bug report",
		Long: `Writes a zip file with the state of the cluster and, for every reachable member, its
node information, settings, recent log lines, metrics of the last 15 minutes, and profiles of
its memory and goroutines. It needs a token with the role admin.

The file holds no token, password, key, schema or stored relationship. Logs and settings name
hosts, addresses, objects and sometimes people: review them before sharing the file.

Members are found through the one that --endpoint names. Name several, separated by commas,
if the cluster is partitioned or partly down.

Exit codes: 0 the bundle is complete, 5 it is incomplete and lists what is missing.`,
		Example: "  pemba debug bundle\n  pemba debug bundle report.zip --endpoint 10.0.0.1:50051,10.0.0.2:50051",
		Args:    cli.RangeArgs(0, 1, "[FILE]"),
		RunE: func(c *cobra.Command, args []string) error {
			name := "pemba-" + time.Now().UTC().Format("20060102T150405Z") + ".zip"
			if len(args) == 1 {
				name = args[0]
			}
			return writeBundle(c.Context(), a, name)
		},
	}
}

func writeBundle(ctx context.Context, a *cli.App, name string) error {
	t, err := a.Target()
	if err != nil {
		return err
	}
	if t.Dir != "" {
		return cli.Usagef("debug bundle requires a running server, not a directory: pass --endpoint HOST:PORT")
	}
	data := bundleJSON{File: name, Missing: []string{}}
	err = backup.Whole(name, func(f io.Writer) error {
		b := &bundle{out: zip.NewWriter(f), asked: map[string]bool{}}
		if err := b.collect(ctx, t.Access); err != nil {
			return err
		}
		data.Members = b.whole
		data.Missing = append(data.Missing, b.missing...)
		return b.out.Close()
	})
	if err != nil {
		return err
	}
	text := fmt.Sprintf("%s contains diagnostics from %s", name, humanize.Count(data.Members, "member"))
	cells := []string{data.File, fmt.Sprint(data.Members), strings.Join(data.Missing, "; ")}
	if err := a.One([]string{"file", "members", "missing"}, cli.Item{Text: text, Cells: cells, Value: data}); err != nil {
		return err
	}
	if len(data.Missing) > 0 {
		return &cli.CodedError{Code: cli.ExitUnavailable, Err: fmt.Errorf("the bundle %s is incomplete:\n  %s", name, strings.Join(data.Missing, "\n  "))}
	}
	return nil
}

// bundle is a file of answers that grows. What cannot be had is noted and does not
// end it: a cluster in trouble is what it is for.
type bundle struct {
	out     *zip.Writer
	asked   map[string]bool // members, by id: one may have several addresses
	whole   int             // members of which everything is there
	missing []string
}

// collect asks the servers that are named, and all members that the first of them knows.
func (b *bundle) collect(ctx context.Context, at cli.Access) error {
	var members []*pembav1.Member
	var failed error // the last that did not answer
	ask := func(endpoint string) {
		one := at
		one.Endpoint = endpoint
		known, err := b.member(ctx, one)
		if err != nil {
			failed = err
			b.note(endpoint, err)
		}
		if members == nil {
			members = known
		}
	}
	for _, endpoint := range at.Endpoints() {
		ask(endpoint)
	}
	for _, m := range members {
		if b.asked[m.GetId()] {
			continue
		}
		if endpoint := servesAt(m); endpoint != "" {
			ask(endpoint)
		} else {
			b.missing = append(b.missing, fmt.Sprintf("member %s (%s) reports no API address: %s", m.GetId(), m.GetName(), m.GetReason()))
		}
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	switch {
	case len(b.asked) > 0:
	case len(b.missing) == 1:
		return failed
	default:
		return &cli.CodedError{Code: cli.ExitUnavailable, Err: fmt.Errorf("no member answered:\n  %s", strings.Join(b.missing, "\n  "))}
	}
	return b.write("missing.txt", []byte(strings.Join(append(b.missing, ""), "\n")))
}

// servesAt returns where a member serves gRPC, "" where that is not known. One that
// listens on all addresses of its machine is reached where the other members reach it.
func servesAt(m *pembav1.Member) string {
	host, port, err := net.SplitHostPort(m.GetServes()["grpc"])
	if err != nil {
		return ""
	}
	if ip := net.ParseIP(host); host == "" || (ip != nil && ip.IsUnspecified()) {
		if host, _, err = net.SplitHostPort(m.GetAddress()); err != nil {
			return ""
		}
	}
	return net.JoinHostPort(host, port)
}

// member collects what one server says, unless it was asked before, and returns the
// members that it knows.
func (b *bundle) member(ctx context.Context, at cli.Access) ([]*pembav1.Member, error) {
	conn, err := cli.Dial(at)
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close() }() // it was only read
	cl := cli.NewClient(conn)
	facts, err := patiently(ctx, cl.Nodes.DescribeNode, &consolev1.DescribeNodeRequest{})
	if err != nil || b.asked[facts.GetNode()] {
		return nil, err
	}
	first := len(b.asked) == 0
	b.asked[facts.GetNode()] = true
	dir := "members/" + facts.GetNode() + "/"
	before := len(b.missing)
	b.keep(dir+"facts.json", facts, nil)
	status, err := patiently(ctx, cl.Clusters.Status, &pembav1.StatusRequest{})
	for i, s := range status.GetSuspensions() { // the other fields quote the schema
		status.Suspensions[i] = &pembav1.Suspension{Cause: s.GetCause(), StoreId: s.GetStoreId(), Operation: s.GetOperation()}
	}
	b.keep(dir+"cluster.json", status, err)
	settings, err := patiently(ctx, cl.Nodes.ReadSettings, &consolev1.ReadSettingsRequest{})
	b.keep(dir+"settings.json", settings, err)
	log, err := patiently(ctx, cl.Nodes.ReadLog, &consolev1.ReadLogRequest{OptionalLimit: bundleLogLines})
	b.keep(dir+"log.json", log, err)
	series, err := patiently(ctx, cl.Nodes.ReadSeries, &consolev1.ReadSeriesRequest{})
	b.keep(dir+"series.json", series, err)
	if first {
		hashes, err := patiently(ctx, cl.Clusters.StateHash, &pembav1.StateHashRequest{})
		b.keep("state-hash.json", hashes, err)
	}
	for name, kind := range map[string]consolev1.ProfileRequest_Kind{
		"goroutines": consolev1.ProfileRequest_KIND_GOROUTINE, "heap": consolev1.ProfileRequest_KIND_HEAP,
	} {
		profile, err := patiently(ctx, cl.Nodes.Profile, &consolev1.ProfileRequest{Kind: kind})
		if err == nil {
			err = b.write(dir+name+".pb.gz", profile.GetProfile())
		}
		b.note(dir+name, err)
	}
	if len(b.missing) == before {
		b.whole++
	}
	return status.GetMembers(), nil
}

// patiently asks a question, and does not wait for ever: a node that is in trouble may
// hang.
func patiently[Q, A any](ctx context.Context, ask func(context.Context, Q, ...grpc.CallOption) (A, error), question Q) (A, error) {
	ctx, cancel := context.WithTimeout(ctx, bundlePatience)
	defer cancel()
	return ask(ctx, question)
}

// keep adds an answer to the file, or notes why there is none.
func (b *bundle) keep(name string, answer proto.Message, err error) {
	if err == nil {
		var data []byte
		data, err = protojson.MarshalOptions{EmitUnpopulated: true, Multiline: true}.Marshal(answer)
		if err == nil {
			err = b.write(name, data)
		}
	}
	b.note(name, err)
}

func (b *bundle) note(name string, err error) {
	if err != nil {
		b.missing = append(b.missing, fmt.Sprintf("%s: %v", name, err))
	}
}

func (b *bundle) write(name string, data []byte) error {
	w, err := b.out.CreateHeader(&zip.FileHeader{Name: name, Method: zip.Deflate, Modified: time.Now()})
	if err != nil {
		return err
	}
	_, err = w.Write(data)
	return err
}
