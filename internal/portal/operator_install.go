package portal

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/internal/lib/errtype"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// compiled returns the portal's schema.
func compiled() *schema.Schema { return mustCompile(Schema) }

func mustCompile(text string) *schema.Schema {
	s, err := schema.Compile(text, schema.Options{Caveats: caveat.New()})
	if err != nil {
		panic("portal: its own schema does not compile: " + err.Error())
	}
	return s
}

// installRetry is how long to wait before trying again to write the schema.
const installRetry = time.Second

// install adds the portal's definitions to the schema. It tries until it succeeds, finds a
// conflict or is closed, because a cluster may still be forming. It reports whether it
// succeeded.
func (p *Portal) install() bool {
	if p.config.InstallAfter != nil {
		select {
		case <-p.config.InstallAfter:
		case <-p.ctx.Done():
			return false
		}
	}
	for {
		err := p.Install(p.ctx)
		if err == nil || p.ctx.Err() != nil {
			return err == nil
		}
		if errtype.Is[*ConflictError](err) {
			p.config.Conflict(err)
			return false
		}
		if _, wait := errors.AsType[*replica.UnavailableError](err); !wait {
			p.log.Error("the portal's schema cannot be written; the portal does not work until it is", "error", err)
		}
		select {
		case <-time.After(installRetry):
		case <-p.ctx.Done():
			return false
		}
	}
}

// Install adds the portal's definitions to the schema, unless it already has them. Every
// node may call it, any number of times. It returns a *ConflictError, and writes nothing, if
// an application uses their names.
func (p *Portal) Install(ctx context.Context) error {
	for {
		err := p.installOnce(ctx)
		if !errtype.Is[*store.SchemaVersionError](err) { // on this error, another schema was written in between: try again
			return err
		}
	}
}

func (p *Portal) installOnce(ctx context.Context) error {
	snap, err := p.replica.Snapshot(ctx, replica.Consistency{Mode: replica.FullyConsistent})
	if err != nil {
		return err
	}
	defer snap.Close()
	present, err := snap.Schema()
	if errors.Is(err, store.ErrNoSchema) {
		present = &schema.Schema{}
	} else if err != nil {
		return err
	}
	text, ok := merged(present, compiled())
	if !ok {
		return nil
	}
	if err := CheckStore(ctx, snap.Snapshot); err != nil {
		return err
	}
	seen := snap.Revision() // a later schema fails the write, and is then checked in turn
	if _, err = p.propose(ctx, store.Transaction{Schema: &text, SchemaSeen: &seen, Actor: "portal"}); err != nil {
		return fmt.Errorf("writing the portal's schema: %w", err)
	}
	return nil
}

// merged returns the present schema with the portal's definitions, which replace others
// of the same name. ok is false if there is nothing to change.
func merged(present, ours *schema.Schema) (text string, ok bool) {
	have, want := blocks(present), blocks(ours)
	plain := strings.NewReplacer("/**", "/*").Replace // version 0.2.0 stored one for the other
	missing := slices.ContainsFunc(want, func(b string) bool {
		return !slices.ContainsFunc(have, func(h string) bool { return plain(h) == plain(b) })
	})
	if !missing {
		return "", false
	}
	if len(present.Types())+len(present.Caveats()) == 0 {
		return Schema, true
	}
	kept := slices.DeleteFunc(have, func(b string) bool {
		name := defined(b)
		return name != "" && ours.Type(name) != nil
	})
	uses := slices.DeleteFunc(want, func(b string) bool { return defined(b) != "" || slices.Contains(kept, b) })
	rest := slices.DeleteFunc(blocks(ours), func(b string) bool { return defined(b) == "" })
	return strings.Join(slices.Concat(uses, kept, rest), "\n\n") + "\n", true
}

// blocks splits the canonical text of a schema into one block for each flag, caveat and
// definition.
func blocks(s *schema.Schema) []string {
	var out []string
	text := s.Canonical()
	for line := range strings.Lines(text) {
		flag, ok := strings.CutPrefix(line, "use ")
		if !ok {
			break
		}
		out = append(out, "use "+strings.TrimSpace(flag))
		text = text[len(line):]
	}
	// A block ends with the brace at the beginning of a line.
	for _, b := range strings.SplitAfter(text, "\n}") {
		b = strings.TrimSpace(b)
		if b != "" {
			out = append(out, b)
		}
	}
	return splitEmpty(out)
}

// splitEmpty separates definitions without members, which end on the line they begin,
// from what follows.
func splitEmpty(in []string) []string {
	var out []string
	for _, b := range in {
		for {
			i := strings.Index(b, " {}\n")
			if i < 0 {
				break
			}
			out = append(out, b[:i+3])
			b = strings.TrimSpace(b[i+4:])
		}
		out = append(out, b)
	}
	return out
}

// defined returns the name of the definition in a block; "": it has none.
func defined(block string) string {
	for line := range strings.Lines(block) {
		if rest, ok := strings.CutPrefix(line, "definition "); ok {
			name, _, _ := strings.Cut(rest, " ")
			return name
		}
	}
	return ""
}
