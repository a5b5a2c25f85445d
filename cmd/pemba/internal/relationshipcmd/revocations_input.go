package relationshipcmd

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"

	"github.com/pemba-authz/pemba/internal/change/discarded"
	"github.com/pemba-authz/pemba/internal/cli"
)

func parseRanges(flag string, texts []string) (all []discarded.Range, _ error) {
	for _, text := range texts {
		r, ok := discarded.ParseRange(text)
		if !ok {
			return nil, cli.Usagef("%s %q: specify a revision such as 4712, or a range such as 4712..4720", flag, text)
		}
		all = append(all, r)
	}
	return all, nil
}

// read checks the whole list before anything is written. It reads it twice, because only the later
// lines tell where a command ends.
func (r *repetition) read(ctx context.Context, name string) error {
	in, size, err := r.app.OpenInput(name)
	if err != nil {
		return err
	}
	defer func() { _ = in.Close() }() // it was only read
	list, isFile := in.(io.ReaderAt)
	if !isFile || size < 0 {
		piped, err := io.ReadAll(in)
		if err != nil {
			return err
		}
		list = bytes.NewReader(piped)
		size = int64(len(piped))
	}
	var all discarded.Tally
	err = eachEntry(name, io.NewSectionReader(list, 0, size), func(e *discarded.Entry) error {
		all.Add(e)
		return ctx.Err()
	})
	if err != nil {
		return err
	}
	if r.omissions, err = all.Omit(r.except, r.repeat); err != nil {
		return cli.Usagef("%v", err)
	}
	r.plans = map[string]*revocationPlan{}
	return eachEntry(name, io.NewSectionReader(list, 0, size), func(e *discarded.Entry) error { return r.add(ctx, e) })
}

func eachEntry(name string, in io.Reader, visit func(*discarded.Entry) error) error {
	previous := uint64(0)
	for line, err := range cli.ReadLines(in) {
		if err != nil {
			return err
		}
		e, err := parseEntry(line.Text, previous)
		if err == nil {
			previous = e.Revision
			err = visit(e)
		}
		if cli.Is[*cli.ServerError](err) || errors.Is(err, context.Canceled) {
			return err
		}
		if err != nil {
			return cli.Refusedf("%s: %w; nothing was written", cli.DisplayName(name), line.Fault(err))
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
	omitted := r.omissions.Revisions[e.Revision]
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
