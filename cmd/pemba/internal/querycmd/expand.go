package querycmd

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/cli"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

func ExpandCommand(a *cli.App) *cobra.Command {
	var f targetFlags
	var recursive bool
	c := &cobra.Command{
		Use:   "expand RESOURCE PERMISSION",
		Short: "Expand a permission or relation into a tree of subjects",
		Long: `Shows the relationships that make up a relation or permission of a resource, as a tree. The
two arguments can be in either order. Caveats are shown, but not evaluated.`,
		Args: cli.ExactArgs(2, "RESOURCE PERMISSION"),
		RunE: func(c *cobra.Command, args []string) error {
			if !strings.Contains(args[0], ":") && strings.Contains(args[1], ":") {
				args[0], args[1] = args[1], args[0]
			}
			resource, err := f.syntax().object(args[0])
			if err != nil {
				return cli.Usagef("%w", err)
			}
			return f.withTarget(c.Context(), a, Given{}, func(t target) error {
				r, err := t.expand(c.Context(), resource, args[1], recursive)
				if err != nil {
					return err
				}
				return printTree(a, treeOf(r.GetTree()))
			})
		},
		ValidArgsFunction: a.CompleteQuestion(cli.ObjectArg, cli.PermissionArg),
	}
	f.declare(c)
	c.Flags().BoolVar(&recursive, "recursive", false, "expand usersets too, down to the individual subjects")
	return c
}

// treeOf converts an expansion.
func treeOf(t *pembav1.ExpandTree) *engine.Tree {
	out := &engine.Tree{Resource: cli.ObjectOf(t.GetResource()), Relation: t.GetRelation(), Repeated: t.GetRepeated()}
	switch t.GetOperation() {
	case pembav1.ExpandTree_OPERATION_UNION:
		out.Op = engine.TreeUnion
	case pembav1.ExpandTree_OPERATION_INTERSECTION:
		out.Op = engine.TreeIntersection
	case pembav1.ExpandTree_OPERATION_EXCLUSION:
		out.Op = engine.TreeExclusion
	}
	for _, wire := range t.GetRelationships() {
		r := cli.RelationshipFrom(wire)
		out.Subjects = append(out.Subjects, engine.StoredSubject{Subject: r.Subject, Trait: r.Trait})
	}
	for _, child := range t.GetChildren() {
		out.Children = append(out.Children, treeOf(child))
	}
	if t.GetVia() != nil {
		via := cli.RelationshipFrom(t.GetVia())
		out.Via = &via
	}
	return out
}

// treeJSON is an engine.Tree as data.
type treeJSON struct {
	Operation string     `json:"operation"` // leaf, union, intersection or exclusion
	Set       string     `json:"set"`       // "type:id#relation"
	Via       string     `json:"via,omitempty"`
	Subjects  []string   `json:"subjects,omitempty"` // with caveat and expiration, as in relationships
	Repeated  bool       `json:"repeated,omitempty"`
	Children  []treeJSON `json:"children,omitempty"`
}

func treeData(t *engine.Tree) treeJSON {
	data := treeJSON{Operation: t.Op.String(), Set: setName(t), Repeated: t.Repeated}
	if t.Via != nil {
		data.Via = t.Via.String()
	}
	for _, s := range t.Subjects {
		data.Subjects = append(data.Subjects, storedText(s))
	}
	for _, child := range t.Children {
		data.Children = append(data.Children, treeData(child))
	}
	return data
}

func setName(t *engine.Tree) string { return t.Resource.String() + "#" + t.Relation }

// storedText is a subject with what its relationship carries.
func storedText(s engine.StoredSubject) string {
	_, text, _ := strings.Cut(engine.Relationship{Subject: s.Subject, Trait: s.Trait}.String(), "@")
	return text
}

func treeBranch(color cli.Palette, t *engine.Tree) cli.Branch {
	b := cli.Branch{Text: setName(t)}
	switch t.Op {
	case engine.TreeLeaf:
	case engine.TreeUnion:
		b.Text += color.Dim(" (any of)")
	case engine.TreeIntersection:
		b.Text += color.Dim(" (all of)")
	case engine.TreeExclusion:
		b.Text += color.Dim(" (the first, excluding the others)")
	}
	if t.Via != nil {
		b.Text += color.Dim(" via " + t.Via.String())
	}
	if t.Repeated {
		b.Text += color.Dim(" (see above)")
	}
	for _, s := range t.Subjects {
		b.Below = append(b.Below, cli.Branch{Text: color.Good(storedText(s))})
	}
	for _, child := range t.Children {
		b.Below = append(b.Below, treeBranch(color, child))
	}
	return b
}

// printTree prints a tree; as a table it is the relationships at its leaves.
func printTree(a *cli.App, t *engine.Tree) error {
	if a.Format != "table" && a.Format != "csv" {
		return a.One(nil, cli.Item{Text: treeBranch(a.Palette(), t).Draw(a.Palette()), Value: treeData(t)})
	}
	p := a.List("set", "subject")
	var leaves func(t *engine.Tree) error
	seen := map[string]bool{} // a set may be reached in several ways
	leaves = func(t *engine.Tree) error {
		if len(t.Subjects) > 0 { // the operators above a leaf can have its name
			if seen[setName(t)] {
				return nil
			}
			seen[setName(t)] = true
		}
		for _, s := range t.Subjects {
			if err := p.Add(cli.Item{Cells: []string{setName(t), storedText(s)}}); err != nil {
				return err
			}
		}
		for _, child := range t.Children {
			if err := leaves(child); err != nil {
				return err
			}
		}
		return nil
	}
	if err := leaves(t); err != nil {
		return err
	}
	return p.Close()
}
