package relationshipcmd

import (
	"cmp"
	"context"
	"encoding/json/v2"
	"fmt"
	"strconv"
	"strings"

	"github.com/pemba-authz/pemba/internal/change/discarded"
	"github.com/pemba-authz/pemba/internal/cli"
)

// exception is a value of --except.
type exception struct {
	text        string
	first, last uint64
	used        bool
}

// parseExceptions takes only numbers, because the server no longer has these revisions.
func parseExceptions(texts []string) (all []*exception, _ error) {
	for _, text := range texts {
		from, to, isRange := strings.Cut(strings.TrimSpace(text), "..")
		if !isRange {
			to = from
		}
		first, badFirst := strconv.ParseUint(from, 10, 64)
		last, badLast := strconv.ParseUint(to, 10, 64)
		if badFirst != nil || badLast != nil || first > last {
			return nil, cli.Usagef("--except %q: specify a revision such as 4712, or a range such as 4712..4720", text)
		}
		all = append(all, &exception{text: text, first: first, last: last})
	}
	return all, nil
}

func (x *exception) has(revision uint64) bool { return x.first <= revision && revision <= x.last }

func (r *repetition) excepts(e *discarded.Entry) (found bool) {
	for _, x := range r.except {
		if x.has(e.Revision) || x.has(e.Command()) {
			x.used = true
			found = true
		}
	}
	return found
}

// read checks the whole list before anything is written.
func (r *repetition) read(ctx context.Context, name string) error {
	in, _, err := r.app.OpenInput(name)
	if err != nil {
		return err
	}
	defer func() { _ = in.Close() }() // it was only read
	r.plans = map[string]*revocationPlan{}
	previous := uint64(0)
	for line, err := range cli.ReadLines(in) {
		if err != nil {
			return err
		}
		e, err := parseEntry(line.Text, previous)
		if err == nil {
			previous = e.Revision
			err = r.add(ctx, e)
		}
		if cli.Is[*cli.ServerError](err) {
			return err
		}
		if err != nil {
			return cli.Refusedf("%s: %w; nothing was written", cli.DisplayName(name), line.Fault(err))
		}
	}
	for _, x := range r.except {
		if !x.used { // a mistyped number would repeat the mistake
			return cli.Usagef("--except %s: %s has no change with that revision; --dry-run without --except lists the largest", x.text, cli.DisplayName(name))
		}
	}
	return nil
}

// parseEntry refuses unknown and repeated fields, as a misspelled "store" would write to the main schema.
func parseEntry(text string, previous uint64) (*discarded.Entry, error) {
	e := &discarded.Entry{}
	if err := json.Unmarshal([]byte(text), e, json.RejectUnknownMembers(true)); err != nil {
		return nil, fmt.Errorf("expected one JSON object on each line, as `pemba backup restore --at` saves them: %w", err)
	}
	if err := e.Validate(); err != nil {
		return nil, err
	}
	if e.Revision < previous {
		return nil, fmt.Errorf("revision %d follows revision %d, but the lines must stay in their order", e.Revision, previous)
	}
	return e, nil
}

var eventAdvice = map[discarded.Kind]string{
	discarded.Deactivation: "repeat it in the portal",
	discarded.Portal:       "repeat it in the portal",
	discarded.Schema:       "if it is still wanted, write it again, and then rerun this command",
	discarded.Move:         "later revocations use the new name, so move them again, and then rerun this command",
	discarded.StoreDeleted: "delete it again",
	discarded.Gap:          "revocations may be missing from this list",
}

func (r *repetition) add(ctx context.Context, e *discarded.Entry) error {
	omitted := r.excepts(e)
	if omitted {
		r.omitted.Add(e)
	}
	if e.Kind.IsEvent() && !omitted {
		reason := cmp.Or(e.Description, string(e.Kind)) + "; " + eventAdvice[e.Kind]
		r.events = append(r.events, revocationJSON{Action: actionLeft, Revision: e.Revision, Store: e.Store, Reason: reason})
	}
	if e.Kind.IsEvent() || e.Kind == discarded.Implied {
		return nil
	}
	if r.plans[e.Store] == nil {
		p, err := r.newPlan(ctx, e.Store)
		if err != nil {
			return err
		}
		r.plans[e.Store] = p
	}
	parser := lineParser{tuples: e.Store != ""}
	relationship, err := parser.parse(string(e.Relationship))
	if err != nil {
		return err
	}
	if omitted {
		r.plans[e.Store].net.Omit(e, relationship)
		return nil
	}
	r.included.Add(e)
	r.plans[e.Store].net.Add(e, relationship)
	return nil
}
