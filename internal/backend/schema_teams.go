package backend

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/internal/analysis/schemapart"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/request/scope"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// partsPrefix precedes a key's name in the document that records its part of the schema. Unlike
// the key file, the document is the same on all members, and survives a restore.
const partsPrefix = "pemba/schema-parts/"

// ScopedKey is a line of this node's key file that may write some relations, but not all.
type ScopedKey struct {
	Name   string
	Admin  bool
	Writes scope.Patterns
}

// team is a key that can write a part of the schema.
type team struct {
	Writes scope.Patterns `json:"writes"`

	key      string
	recorded bool // it has written its part
	presumed bool // it may have done so through release 0.3, which kept no record
}

type teams []team

// recordPart returns the update that accompanies a scoped key's schema write. It is
// unconditional, so that a retry is the same transaction.
func recordPart(ctx context.Context) ([]store.DocumentUpdate, error) {
	value, err := json.Marshal(team{Writes: scope.Of(ctx).Writable()})
	return []store.DocumentUpdate{{Key: partsPrefix + CallerName(ctx), Class: store.ClassOpen, Value: value}}, err
}

// teamsAt returns the recorded teams, followed by those of the key file.
func (s *Backend) teamsAt(ctx context.Context, snap *replica.Snapshot) (all teams, _ error) {
	stored, written, err := snap.SchemaRevision()
	if errors.Is(err, store.ErrNoSchema) {
		stored = &schema.Schema{}
	} else if err != nil {
		return nil, err
	}
	for doc, err := range snap.Documents(ctx, partsPrefix, "") {
		if err != nil {
			return nil, err
		}
		if t := (team{key: strings.TrimPrefix(doc.Key, partsPrefix), recorded: true}); json.Unmarshal(doc.Value, &t) == nil {
			all = append(all, t)
		}
	}
	keys := slices.DeleteFunc(s.ScopedKeys(), func(k ScopedKey) bool { return !k.Admin })
	if len(keys) == 0 {
		return all, nil
	}
	last, known, err := snap.RecordHead(written)
	joined := (!known || last.Actor != CallerName(ctx)) && strings.TrimSpace(stored.Source()) == strings.TrimSpace(stored.Canonical())
	for _, k := range keys {
		all = append(all, team{Writes: k.Writes, key: k.Name, presumed: joined})
	}
	return all, err
}

// owner returns the first team that may write a definition or caveat, or the zero value.
func (ts teams) owner(name string) team {
	for _, t := range ts {
		if t.Writes.Match(name, "") {
			return t
		}
	}
	return team{}
}

// overrides describes how a whole schema changes the teams' parts, apart from its renames.
func (ts teams) overrides(stored *schema.Schema, text string, renames []store.Move) (lines []string, _ error) {
	next, err := compileSchema(text)
	if err != nil {
		return nil, err
	}
	if len(renames) > 0 {
		if stored, err = compileSchema(stored.Source()); err != nil { // a private copy
			return nil, err
		}
	}
	for _, m := range renames {
		schemapart.Rename(stored, m.Type, m.From, m.To)
		schemapart.Rename(next, m.Type, m.From, m.To)
	}
	for _, c := range schema.Diff(stored, next) {
		added := c.Kind == schema.DefinitionAdded || c.Kind == schema.CaveatAdded
		if t := ts.owner(schemapart.Changed(c)); !c.Comment() && (t.recorded || (t.presumed && !added)) {
			lines = append(lines, fmt.Sprintf("%s (in the part of key %q)", c, t.key))
		}
	}
	for _, s := range schemapart.Dropped(stored, next) {
		if t := ts.owner(s.Type); t.recorded {
			lines = append(lines, fmt.Sprintf("%s no longer states %q (in the part of key %q)", s.Type, s.Text, t.key))
		}
	}
	return lines, nil
}

// keep returns a whole schema with the teams' parts as they are stored. What the text defines
// passes to a team only when that team writes its part.
func (ts teams) keep(log *slog.Logger, stored *schema.Schema, text string) (string, error) {
	next, err := compileSchema(text)
	if err != nil {
		return "", err
	}
	kept := map[string]bool{}
	for _, c := range schema.Diff(stored, next) {
		name := schemapart.Changed(c)
		omitted := c.Kind == schema.DefinitionRemoved || c.Kind == schema.CaveatRemoved
		if t := ts.owner(name); t.recorded || (t.key != "" && omitted) {
			kept[name] = true
			if !omitted && !c.Comment() {
				log.Warn("a schema change was skipped, because it is in a team's part", "change", c.String(), "key", t.key)
			}
		}
	}
	for _, s := range schemapart.Dropped(stored, next) {
		if ts.owner(s.Type).recorded {
			kept[s.Type] = true
		}
	}
	if len(kept) == 0 {
		return text, nil
	}
	rest := schemapart.Team{Sees: func(string) bool { return true }, Owns: func(name string) bool { return !kept[name] }, Whole: next}
	text, _ = schemapart.Only(text, rest.Owns)
	return schemapart.Join(stored, text, rest, caveat.New())
}
