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

// keepInstalled upgrades the definitions again whenever a member of an earlier release has
// installed its own, as it does at each start.
func (p *Portal) keepInstalled() {
	tick := time.NewTicker(installRetry)
	defer tick.Stop()
	var examined string
	for {
		select {
		case <-tick.C:
		case <-p.ctx.Done():
			return
		}
		present, err := p.localSchema()
		if err != nil || present.Source() == examined { // the replica reports its own failures
			continue
		}
		examined = present.Source()
		if isOutdated(present) {
			p.log.Warn("a member of an earlier release has installed its portal schema, which allows more; installing the current one again. Upgrade that member")
			p.install()
			examined = "" // that member may start again before the next tick
		}
	}
}

// localSchema returns the newest schema that this member has applied.
func (p *Portal) localSchema() (*schema.Schema, error) {
	snap, err := p.replica.AnyClock().SnapshotAt(p.replica.Head())
	if err != nil {
		return nil, err
	}
	defer snap.Close()
	return snap.Schema()
}

// isOutdated reports whether a schema has the definitions of an earlier release. Unknown ones may
// be those of a later release, whose members would replace ours in turn, without end.
func isOutdated(present *schema.Schema) bool {
	return slices.ContainsFunc(released()[1:], func(earlier *schema.Schema) bool {
		_, differs := merged(present, earlier)
		return !differs
	})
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
// definition, and one for the statements outside all definitions.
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
	// As part of the next block, these would be lost when the portal replaces that definition.
	if slices.ContainsFunc(s.Statements(), func(statement schema.Statement) bool { return statement.Type == "" }) {
		statements, rest, _ := strings.Cut(strings.TrimSpace(text), "\n\n")
		out = append(out, statements)
		text = rest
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
