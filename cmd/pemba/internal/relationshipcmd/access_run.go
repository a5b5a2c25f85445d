package relationshipcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/internal/cli"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

const (
	comparisonPatience = 5 * time.Second  // how long exact counts may delay a decided result
	logProgressEvery   = 10 * time.Second // where stderr is not a terminal
	earlyExamples      = 3
)

// errDecided ends a comparison whose remainder cannot change the outcome.
var errDecided = errors.New("stopped early")

// accessRun is a comparison together with its related comparisons.
type accessRun struct {
	maxCompared int // results; the others remain incomplete. 0 means all

	app     *cli.App
	client  *cli.Client
	request *pembav1.CompareAccessRequest
	decides func(*pembav1.AccessSummary) bool                       // nil to compare everything
	list    *cli.Printer                                            // for the formats that list every difference
	item    func(*accessResult, *pembav1.AccessDifference) cli.Item // a row of list
	details planDetails

	results          []*accessResult // the requested comparison comes first
	started, stopped bool
	began, logged    time.Time
	bar              *cli.Progress
	barTotal         int64
	announced        bool   // early examples were printed
	waitsFor         string // the last refusal that was noted
	unlistedStores   string // those that a review of one subject leaves out
}

// compareAll returns an error only if there is no result to print.
func (o *accessRun) compareAll(ctx context.Context) error {
	o.began = time.Now()
	o.logged = time.Now()
	first := newAccessResult(&pembav1.RelatedComparison{StoreId: o.request.StoreId, ModelId: o.request.ModelId})
	o.results = []*accessResult{first}
	err := o.receiveAll(ctx, first, o.list != nil)
	if !o.started && cli.IsCode(err, codes.PermissionDenied) {
		return fmt.Errorf("access was not compared: %w", err)
	} else if !o.started && !cli.IsCode(err, codes.DeadlineExceeded) {
		return err
	}
	o.finish(first, err)
	for i := 1; i < len(o.results) && i != o.maxCompared && first.total.Complete && !o.stopped; i++ {
		r := o.results[i]
		o.finish(r, o.compareRelated(ctx, r))
		if ctx.Err() != nil {
			break
		}
	}
	return nil
}

// finish records how a comparison ended, and queues those that are related to it.
func (o *accessRun) finish(r *accessResult, err error) {
	o.stopped = errors.Is(err, errDecided)
	if o.stopped {
		r.total.Limit = ""
	} else if err != nil {
		r.total.Limit = cli.Message(err)
	}
	for _, target := range r.total.GetCoverage().GetRelated() {
		if slices.ContainsFunc(o.results, func(q *accessResult) bool {
			return q.target.StoreId == target.StoreId && q.target.ModelId == target.ModelId
		}) {
			continue
		}
		related := newAccessResult(target)
		if target.StoreId == r.target.StoreId {
			related.newest = r
		}
		o.results = append(o.results, related)
	}
}

// compareRelated lists the differences of an earlier model only after its counts have shown
// that they do not repeat the newest model's.
func (o *accessRun) compareRelated(ctx context.Context, r *accessResult) error {
	if o.list != nil && r.newest != nil {
		if err := o.receiveAll(ctx, r, false); err != nil || !r.shown() {
			return err
		}
		r.reset()
	}
	return o.receiveAll(ctx, r, o.list != nil)
}

// requestFor pins a related comparison to the revisions of the first. It needs no times,
// because tuples do not expire.
func (o *accessRun) requestFor(r *accessResult) *pembav1.CompareAccessRequest {
	request := proto.CloneOf(o.request)
	if first := o.results[0]; r != first {
		request.StoreId = r.target.StoreId
		request.ModelId = r.target.ModelId
		request.Consistency = cli.ConsistencyAt(first.total.BeforeAt.GetToken())
		if request.GetRevision() != nil {
			request.After = &pembav1.CompareAccessRequest_Revision{Revision: cli.ConsistencyAt(first.total.AfterAt.GetToken())}
		}
	}
	return request
}

// receiveAll follows the cursors for as long as they advance.
func (o *accessRun) receiveAll(ctx context.Context, r *accessResult, list bool) error {
	defer o.clearProgress()
	request := o.requestFor(r)
	request.AllDifferences = list
	for {
		// Short calls send no progress, but there can be many of them.
		if time.Since(o.began) > comparisonPatience && o.decided(nil) {
			return errDecided
		}
		part, err := o.receive(ctx, r, request)
		if part != nil {
			r.addSummary(part)
		}
		if err != nil || part.Complete || part.Cursor == "" || part.Cursor == request.Cursor {
			return err
		}
		request.Cursor = part.Cursor
	}
}

// receive makes one call. It waits if the node is busy with other comparisons. With an error,
// it returns the last partial summary, if there is one.
func (o *accessRun) receive(ctx context.Context, r *accessResult, request *pembav1.CompareAccessRequest) (*pembav1.AccessSummary, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var stream pembav1.AccessService_CompareAccessClient
	var m *pembav1.CompareAccessResponse
	loop := overloadLoop()
	loop.Notify = o.noteWait
	err := loop.Run(ctx, func() (err error) {
		if stream, err = pembav1.NewAccessServiceClient(o.client.Conn).CompareAccess(ctx, request); err == nil {
			m, err = stream.Recv()
		}
		return err
	})
	var summary *pembav1.AccessSummary
	var last *pembav1.AccessProgress
	for ; err == nil; m, err = stream.Recv() {
		if request.Within != nil && !m.Within {
			return nil, errWithinIgnored
		}
		o.started = true
		summary = m.Summary
		for _, d := range m.Differences {
			if !request.AllDifferences {
				r.addExample(d)
			} else if err := o.list.Add(o.item(r, d)); err != nil {
				return nil, err
			}
		}
		if p := m.Progress; p != nil {
			if farFromDone(last, p) && o.decided(p.Partial) {
				return p.Partial, errDecided
			}
			o.showProgress(r, p)
			last = p
		}
	}
	if summary != nil {
		header, _ := stream.Header() // it has preceded the summary
		o.unlistedStores = cmp.Or(o.unlistedStores, remainingStores(header))
		return summary, nil
	}
	if errors.Is(err, io.EOF) {
		o.started = true
		err = errors.New("the response ended without a summary")
	}
	return last.GetPartial(), err
}

// noteWait says why the node has refused a call that will be repeated, unless it has just said so.
func (o *accessRun) noteWait(refusal error, _ time.Duration) {
	reason := strings.TrimSuffix(cli.Message(refusal), "; try again")
	if reason != o.waitsFor {
		o.waitsFor = reason
		o.clearProgress()
		o.app.Note("waiting to compare access: %s", reason)
	}
}

func (o *accessRun) decided(partial *pembav1.AccessSummary) bool {
	return o.decides != nil && (o.decides(partial) || slices.ContainsFunc(o.results, func(r *accessResult) bool { return o.decides(r.total) }))
}

// farFromDone extrapolates from two consecutive reports, which are a second apart. A total
// that is not known counts as far.
func farFromDone(last, p *pembav1.AccessProgress) bool {
	return p.Total == 0 || p.Total > p.Resources+(p.Resources-last.GetResources())*uint64(comparisonPatience/time.Second)
}

func (o *accessRun) showProgress(r *accessResult, p *pembav1.AccessProgress) {
	if !o.announced && o.list == nil && len(r.examples) > 0 {
		o.announced = true
		o.clearProgress()
		for _, d := range r.examples[:min(len(r.examples), earlyExamples)] {
			o.app.Note("found so far: %s", d.heading())
		}
	}
	done := int64(r.total.Resources + p.Resources)
	total := int64(-1)
	of := ""
	if p.Total > 0 {
		total = int64(r.total.Resources + p.Total)
		of = fmt.Sprint(" of ", total)
	}
	if total != o.barTotal {
		o.clearProgress()
		o.bar = o.app.Progress(total, "comparing resources")
		o.barTotal = total
	}
	o.bar.Set(done, total)
	if o.bar == nil && time.Since(o.logged) >= logProgressEvery {
		o.app.Note("comparing: %d%s resources so far", done, of)
		o.logged = time.Now()
	}
}

func (o *accessRun) clearProgress() {
	o.bar.Finish()
	o.bar = nil
	o.barTotal = 0
}

func (o *accessRun) complete() bool {
	return !slices.ContainsFunc(o.results, func(r *accessResult) bool { return !r.total.Complete || r.total.Coverage.GetMoreRelated() > 0 })
}

// limit returns why the first failed comparison is incomplete, or "".
func (o *accessRun) limit() string {
	for i, r := range o.results {
		if r.total.Limit != "" && i > 0 {
			return r.name() + ": " + r.total.Limit
		} else if r.total.Limit != "" {
			return r.total.Limit
		} else if r.total.Coverage.GetMoreRelated() > 0 {
			return "too many stores or models are affected; select one with --store and --model-id"
		}
	}
	return ""
}
