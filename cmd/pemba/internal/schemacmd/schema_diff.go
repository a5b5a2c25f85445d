package schemacmd

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/internal/analysis/witness"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/schema"
)

type diffFlags struct {
	access bool
	failOn []string
}

func schemaDiffCommand(a *cli.App) *cobra.Command {
	var flags diffFlags
	c := &cobra.Command{
		Use:   "diff [OLD] NEW",
		Short: "Compare two schemas semantically",
		Long: `Lists the semantic differences between two schema files, or between the stored schema and a
file. Layout and order are ignored. The exit code is 3 if anything differs. OLD and NEW can
be schemas, validation files, or OpenFGA's models, fga.mod files and store files.

--access instead compares each permission of two files for all possible relationships, without
a server. It shows an example for each edit by which a subject gains or loses a permission.
Every other permission is proved unchanged, or reported as undecided with the reason. A new
permission is only listed, and a removed one is a loss. Also undecided are a change that both
adds and removes permissions, a removed or weakened constraint or property, and an added
assumption. The exit code is 0, unless --fail-on is given: then it is 3 for the differences
that it names and for anything undecided, and 4 if OLD is empty or shares a file with NEW.

To annotate the edits in CI, -o also takes github, and codequality for GitLab. Both imply
--access, and print the usual report on standard error.`,
		Example: "  pemba schema diff old.zed schema.zed --access\n  pemba schema diff main/fga.mod fga.mod --fail-on gain",
		Args:    cli.RangeArgs(1, 2, "[OLD] NEW"),
		RunE: func(c *cobra.Command, args []string) error {
			if c.Flags().Changed("fail-on") {
				flags.access = true
				unknown := func(word string) bool { return word != directionGain && word != directionLoss }
				if len(flags.failOn) == 0 || slices.ContainsFunc(flags.failOn, unknown) {
					return cli.Usagef("--fail-on %q: expected gain, loss or gain,loss", strings.Join(flags.failOn, ","))
				}
			}
			flags.access = flags.access || a.Annotates()
			switch {
			case len(args) == 2:
				return diffFiles(c.Context(), a, args[0], args[1], flags)
			case flags.access:
				return cli.Usagef("access is compared between two files, OLD and NEW; `pemba schema read` prints the stored schema")
			}
			return diffStored(c.Context(), a, args[0])
		},
	}
	c.Annotations = map[string]string{cli.ExtraFormat: cli.AnnotationFormats}
	c.Flags().BoolVar(&flags.access, "access", false, "show who could gain or lose a permission, for all possible relationships")
	c.Flags().StringSliceVar(&flags.failOn, "fail-on", nil, "exit with 3 for these `DIFFERENCES` (gain, loss) or anything undecided; implies --access")
	return c
}

func diffFiles(ctx context.Context, a *cli.App, oldName, newName string, flags diffFlags) error {
	if flags.access && oldName == cli.StdinName && newName == cli.StdinName {
		return cli.Usagef("only one of OLD and NEW can be -")
	}
	after, err := readSource(a, newName, flags.access)
	if err != nil {
		return err
	}
	before, err := readSource(a, oldName, flags.access)
	if err != nil {
		return err
	}
	if before.openFGA != after.openFGA {
		model := before
		other := after
		if after.openFGA {
			model, other = other, model
		}
		if len(other.schema.Types()) > 0 {
			return cli.Refusedf("%s is an OpenFGA model and %s is a schema: both must be in the same language", model.file, other.file)
		}
		other.openFGA = true // an empty file, for a model that is added or deleted
	}
	switch {
	case flags.access:
		return diffAccess(ctx, a, before, after, flags.failOn)
	case after.openFGA:
		return printDiff(a, modelChanges(before, after))
	}
	return printDiff(a, changeTexts(schema.Diff(before.schema, after.schema)))
}

func changeTexts(changes []schema.Change) []string {
	var texts []string
	for _, c := range changes {
		texts = append(texts, c.String())
	}
	return texts
}

// modelChanges describes the differences of two OpenFGA models in their own language.
func modelChanges(before, after *source) []string {
	var texts []string
	seen := map[string]bool{} // a relation of a model is up to two of its schema
	for _, c := range schema.Diff(before.schema, after.schema) {
		switch {
		case c.Caveat != nil:
			texts = append(texts, "condition"+strings.TrimPrefix(c.String(), "caveat"))
		case c.Kind == schema.DefinitionAdded:
			texts = append(texts, "type "+modelPrefix.Type(c.Type.Name)+" added")
		case c.Kind == schema.DefinitionRemoved:
			texts = append(texts, "type "+modelPrefix.Type(c.Type.Name)+" removed")
		case c.Relation != nil:
			name := after.name(witness.Set{Type: c.Type.Name, Name: c.Relation.Name})
			if !seen[name] {
				seen[name] = true
				texts = append(texts, relationChange(name, before.declarations[name].text, after.declarations[name].text))
			}
		}
	}
	return texts
}

func relationChange(name, before, after string) string {
	switch {
	case before == "":
		return name + " added: " + after
	case after == "":
		return name + " removed: " + before
	}
	_, was, _ := strings.Cut(before, ": ")
	_, is, _ := strings.Cut(after, ": ")
	return name + " is now " + is + ", was " + was
}

// changeJSON is a schema.Change as data.
type changeJSON struct {
	Change string `json:"change"`
}

func printDiff(a *cli.App, changes []string) error {
	p := a.List("change")
	for _, c := range changes {
		if err := p.Add(cli.Item{Text: c, Cells: []string{c}, Value: changeJSON{c}}); err != nil {
			return err
		}
	}
	if err := p.Close(); err != nil {
		return err
	}
	if len(changes) > 0 {
		return cli.ErrNegative
	}
	return nil
}
