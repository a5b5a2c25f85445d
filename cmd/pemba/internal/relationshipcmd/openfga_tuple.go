package relationshipcmd

import (
	"context"
	"fmt"
	"strings"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/format/fgafile"
	"github.com/pemba-authz/pemba/internal/format/fgamodel"
)

// These commands have the flags of OpenFGA's own, and only translate them.

func tupleDeleteCommand(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "delete",
		Short: "Delete all tuples of a user, a relation or an object",
		Long: `Is "pemba relationship bulk-delete --store", with the flags of "fga tuple read".

--user team:ops leaves the tuples of usersets such as team:ops#member. To delete those too, use
"pemba relationship delete-object team:ops --store STORE".`,
		Example: "  pemba openfga tuple delete --user user:anne --dry-run\n  pemba openfga tuple delete --object document --relation viewer --yes",
		Args:    cli.ExactArgs(0, ""),
	}
	withStore := inStore(a, c)
	user := c.Flags().String("user", "", "a user, or TYPE for all of a type")
	relation := c.Flags().String("relation", "", "a relation")
	object := c.Flags().String("object", "", "an object, or TYPE for all of a type")
	var flags changeFlags
	cli.YesOrForceFlag(c, &flags.yes)
	countFlag(c)
	flags.declare(c)
	c.RunE = func(c *cobra.Command, _ []string) error {
		f, err := filterOfKey(*object, *relation, *user)
		if err != nil {
			return err
		}
		return withStore(func(cl *cli.Client, id string) error {
			flags.storeID = id
			return deleteByFilter(c, a, cl, &flags, &filterDelete{filter: f, asOpenFGA: true})
		})
	}
	cli.SuspendStoreFlag(c)
	cli.AllowDeleteFlags(c)
	return c
}

// filterOfKey takes parts that may be empty, and types for the object and the user.
func filterOfKey(object, relation, user string) (filter, error) {
	for _, part := range []string{user, object} {
		if typeName, id, ok := strings.Cut(part, ":"); ok && typeName == "" {
			return filter{}, cli.Usagef("%q has an empty type: specify TYPE or TYPE:ID", part)
		} else if ok && id == "" {
			return filter{}, cli.Usagef("%q has an empty id: specify TYPE or TYPE:ID", part)
		}
	}
	if user+relation+object == "" {
		return filter{}, cli.Usagef("specify at least one of --user, --relation and --object")
	}
	f := &v1.RelationshipFilter{OptionalRelation: relation}
	f.ResourceType, f.OptionalResourceId, _ = strings.Cut(object, ":")
	if user != "" {
		typeName, rest, _ := strings.Cut(user, ":")
		id, userset, _ := strings.Cut(rest, "#")
		if strings.Contains(user, "#") && (id == "" || userset == "") { // the filter would select other users
			return filter{}, cli.Usagef("%q has an empty id or relation: specify TYPE, TYPE:ID or TYPE:ID#RELATION", user)
		}
		f.OptionalSubjectFilter = &v1.SubjectFilter{SubjectType: typeName, OptionalSubjectId: id}
		if id != "" {
			f.OptionalSubjectFilter.OptionalRelation = &v1.SubjectFilter_RelationFilter{Relation: userset}
		}
	}
	return filter{f, "the filter"}, nil
}

func tupleReplaceCommand(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "replace FILE",
		Short: "Make the tuples that match filters equal to a file",
		Long: `Is "pemba relationship import --replace --store", for a file as "fga tuple write" takes it,
in YAML, JSON, JSON lines or CSV. Each tuple must match a --filter or --everywhere. An empty list
is a delete, and gives nobody access without --allow-gain.`,
		Example: "  pemba openfga tuple replace plan.yaml --filter document:plan --dry-run\n" +
			"  pemba openfga tuple replace members.csv --filter team#member --yes",
		Args: cli.ExactArgs(1, "FILE"),
	}
	withStore := inStore(a, c)
	var f ImportFlags
	var replace replaceFlags
	c.Flags().StringArrayVar(&replace.filters, "filter", nil, "parts of a tuple, such as document:plan, team#member or @user:ana (repeatable)")
	objects := c.Flags().StringArray("everywhere", nil, "select `TYPE:ID` as object, as user and in its usersets (repeatable)")
	c.Flags().BoolVar(&replace.allowEmpty, "allow-empty", false, "accept a file with an empty list, which deletes all matches")
	c.Flags().BoolVar(&f.asIs, "as-is", false, "write doubtful tuples too, such as those with NULL or a rounded number as an id")
	c.Flags().BoolVar(&f.change.yes, "yes", false, "delete without confirmation")
	f.change.declare(c)
	c.RunE = func(c *cobra.Command, args []string) error {
		r, err := newReplacement(a, "--filter", true, &f, replace)
		if err != nil {
			return err
		}
		if err := r.addEverywhere(*objects); err != nil {
			return err
		}
		if err := r.readTupleFile(c.Context(), args[0]); err != nil {
			return err
		}
		defer r.input.close()
		return withStore(func(cl *cli.Client, id string) error {
			f.change.storeID = id
			return r.replace(c.Context(), cl)
		})
	}
	cli.AllowDeleteFlags(c)
	return c
}

func (r *replacement) addEverywhere(objects []string) error {
	for _, text := range objects {
		o, err := fgamodel.ParseObject(text)
		if err != nil {
			return cli.Usagef("--everywhere: %w", err)
		}
		for _, f := range objectFilters(o.Type, o.ID) {
			r.options.Filters = append(r.options.Filters, f)
			r.filters = append(r.filters, matcherOf(f))
		}
		r.everywhere = append(r.everywhere, o)
	}
	if len(r.filters) == 0 {
		return cli.Usagef("specify the tuples to replace with --filter or --everywhere")
	}
	return nil
}

func (r *replacement) readTupleFile(ctx context.Context, path string) error {
	if path == cli.StdinName {
		return cli.Usagef("specify a file instead of standard input, because its extension gives the format")
	}
	keys, err := fgafile.ReadTuples(path)
	if err != nil {
		return err
	}
	if !r.asIs {
		if err := cli.RefuseDoubts(fgafile.Doubts([]string{path}, keys)); err != nil {
			return fmt.Errorf("nothing was written: %s: %w", path, err)
		}
	}
	r.tuples = make([]engine.Relationship, len(keys))
	for i, key := range keys {
		r.tuples[i], err = relationshipOfKey(key)
		if err != nil {
			return cli.Refusedf("%s: %w", path, err)
		}
	}
	if r.tuples, err = distinctTuples(r.tuples); err != nil {
		return cli.Refusedf("%s: %w", path, err)
	}
	r.input, err = saveInput(ctx, r.app, path)
	return err
}

// distinctTuples drops repetitions, and refuses those with another condition.
func distinctTuples(all []engine.Relationship) ([]engine.Relationship, error) {
	texts := make(map[engine.Relationship]string, len(all))
	distinct := all[:0]
	for _, r := range all {
		switch earlier, repeated := texts[r.Key()]; {
		case !repeated:
			texts[r.Key()] = r.String()
			distinct = append(distinct, r)
		case earlier != r.String():
			return nil, fmt.Errorf("%s is listed twice with different conditions: keep one", r.Key())
		}
	}
	return distinct, nil
}
