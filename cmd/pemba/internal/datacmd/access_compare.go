package datacmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/cli"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

const comparisonHelp = `It prints counts and ten examples for each permission; -o jsonl, csv and table list every
difference. The exit code is 3 if --fail-on applies, and 4 if the comparison is incomplete.`

// comparison runs and prints a comparison of access. The zero value compares everything.
type comparison struct {
	permissions                []string
	resource, subject, context string
	failOn                     failOn
	storeID                    string // "" for the main schema
}

// failOn is the value of --fail-on.
type failOn []string

func (f *failOn) String() string { return strings.Join(*f, ",") }
func (f *failOn) Type() string   { return "strings" }

// Set also refuses an empty value, so that an unset variable cannot disable a pipeline's guard.
func (f *failOn) Set(text string) error {
	for word := range strings.SplitSeq(text, ",") {
		if word = strings.TrimSpace(word); word != "gain" && word != "loss" {
			return errors.New("expected gain, loss or gain,loss")
		}
		*f = append(*f, word)
	}
	return nil
}

func (f failOn) applies(c *pembav1.AccessCount) bool {
	return len(f) > 0 && c.Unsure > 0 || slices.Contains(f, "gain") && c.Gained > 0 || slices.Contains(f, "loss") && c.Lost > 0
}

func (c *comparison) flags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringArrayVar(&c.permissions, "permission", nil, "compare only this permission or relation, as TYPE#NAME (repeatable)")
	f.StringVar(&c.resource, "resource", "", "compare only these resources, as TYPE or TYPE:ID")
	f.StringVar(&c.subject, "subject", "", "compare only these subjects, as TYPE or TYPE:ID")
	f.StringVar(&c.context, "caveat-context", "", "values for caveats in the comparison, as a JSON object")
	f.Var(&c.failOn, "fail-on", "exit with 3 on a gain, a loss, or either (gain,loss); unsure differences count as both")
}

// run compares the states that r names, and prints the result. It returns an error if the
// comparison is incomplete or --fail-on applies.
func (c *comparison) run(ctx context.Context, a *cli.App, cl *cli.Client, r *pembav1.CompareAccessRequest) (_ *pembav1.AccessSummary, err error) {
	if r.Context, err = contextFlag("--caveat-context", c.context); err != nil {
		return nil, err
	}
	out := newAccessOutput(a)
	r.Permissions, r.Resource, r.Subject, r.AllDifferences = c.permissions, c.resource, c.subject, out.list != nil
	r.StoreId = c.storeID
	err = out.receiveAll(ctx, cl, r)
	total := out.total
	if err != nil {
		if !out.started && cli.IsCode(err, codes.PermissionDenied) {
			return nil, fmt.Errorf("access was not compared: %w", err)
		}
		if !out.started && !cli.IsCode(err, codes.DeadlineExceeded) {
			return nil, err
		}
		total.Limit = cli.Message(err)
	}
	if err := out.print(r); err != nil {
		return total, err
	}
	if !total.Complete {
		return total, cli.Refusedf("the comparison is incomplete: %s", total.Limit)
	}
	if len(total.Permissions) == 0 && len(c.permissions) == 0 && c.storeID == "" {
		a.Note("only permissions were compared; relations that applications check directly require --permission TYPE#NAME")
	}
	if i := slices.IndexFunc(total.Permissions, c.failOn.applies); i >= 0 {
		return total, &cli.CodedError{Code: cli.ExitNegative, Err: fmt.Errorf("--fail-on %s applies to %s", &c.failOn, countedName(total.Permissions[i]))}
	}
	return total, nil
}

// logProgressEvery is the interval of progress lines where stderr is not a terminal.
const logProgressEvery = 10 * time.Second

// receiveAll follows the cursors for as long as they advance.
func (o *accessOutput) receiveAll(ctx context.Context, cl *cli.Client, r *pembav1.CompareAccessRequest) error {
	bar, logged := o.app.Progress(-1, "comparing resources"), time.Now()
	defer bar.Finish()
	var shown uint64
	progress := func(p *pembav1.AccessProgress) {
		done := o.total.Resources + p.Resources
		bar.Add(int64(done - shown))
		if shown = done; bar == nil && time.Since(logged) >= logProgressEvery {
			o.app.Note("comparing: %d resources so far", done)
			logged = time.Now()
		}
	}
	for {
		part, err := o.receive(ctx, cl, r, progress)
		if err != nil {
			return err
		}
		if o.addSummary(part); part.Complete || part.Cursor == "" || part.Cursor == r.Cursor {
			return nil
		}
		r.Cursor = part.Cursor
	}
}

// receive makes one call. It waits if the node is busy with other comparisons.
func (o *accessOutput) receive(ctx context.Context, cl *cli.Client, r *pembav1.CompareAccessRequest, progress func(*pembav1.AccessProgress)) (*pembav1.AccessSummary, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var stream pembav1.AccessService_CompareAccessClient
	var m *pembav1.CompareAccessResponse
	err := whileOverloaded(ctx, func() (err error) {
		if stream, err = pembav1.NewAccessServiceClient(cl.Conn).CompareAccess(ctx, r); err == nil {
			m, err = stream.Recv()
		}
		return err
	})
	var summary *pembav1.AccessSummary
	for ; err == nil; m, err = stream.Recv() {
		if err := confirmedStore(r.StoreId, m); err != nil {
			return nil, err
		}
		if o.started, summary = true, m.Summary; m.Progress != nil {
			progress(m.Progress)
		}
		for _, d := range m.Differences {
			if err := o.add(d); err != nil {
				return nil, err
			}
		}
	}
	switch {
	case summary != nil:
		return summary, nil
	case errors.Is(err, io.EOF):
		o.started = true
		return nil, errors.New("the response ended without a summary")
	}
	return nil, err
}
