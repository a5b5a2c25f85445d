package relationshipcmd

import (
	"context"
	"regexp"
	"strings"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/internal/cli"
)

// storeFlag is --store of a command that otherwise uses the main schema. It ignores
// FGA_STORE_ID, which would silently redirect that command.
type storeFlag string

func (f *storeFlag) declare(c *cobra.Command) {
	c.Flags().StringVar((*string)(f), "store", "", "id or name of an OpenFGA store to use instead of the main schema")
}

// id returns "" for the main schema.
func (f *storeFlag) id(ctx context.Context, cl *cli.Client) (string, error) {
	if *f == "" {
		return "", nil
	}
	return cl.FindStore(ctx, string(*f))
}

// tupleFilter is TYPE:ID#RELATION@TYPE:ID#RELATION, with optional parts. An id can contain '@'.
var tupleFilter = regexp.MustCompile(`^([^:#@\s]*)(?::([^:#\s]+))?(?:#([^:#@\s]+))?(?:@([^:#@\s]+)(?::([^:#\s]+))?(?:#([^:#@\s]+))?)?$`)

// filter is parseFilter, with OpenFGA's rules for names if there is a store. It returns nil for "".
func (f *storeFlag) filter(text string) (*v1.RelationshipFilter, error) {
	if text == "" {
		return nil, nil
	}
	if *f == "" {
		parsed, err := parseFilter(text)
		return parsed.RelationshipFilter, err
	}
	return parseTupleFilter(text)
}

func parseTupleFilter(text string) (*v1.RelationshipFilter, error) {
	m := tupleFilter.FindStringSubmatch(text)
	if m == nil || m[1]+m[4] == "" || (m[1] == "" && m[2] != "") {
		return nil, cli.Usagef("%q is not a filter: specify parts of a tuple, such as document:plan#viewer@user:ana, document or @user:ana", text)
	}
	out := &v1.RelationshipFilter{ResourceType: m[1], OptionalResourceId: m[2], OptionalRelation: m[3]}
	if prefix, ok := strings.CutSuffix(m[2], "%"); ok {
		out.OptionalResourceId = ""
		out.OptionalResourceIdPrefix = prefix
	}
	if m[4] != "" {
		out.OptionalSubjectFilter = &v1.SubjectFilter{SubjectType: m[4], OptionalSubjectId: m[5]}
	}
	if m[6] != "" {
		out.OptionalSubjectFilter.OptionalRelation = &v1.SubjectFilter_RelationFilter{Relation: strings.TrimSuffix(m[6], "...")}
	}
	return out, nil
}
