package relationshipcmd

import (
	"context"
	"iter"
	"slices"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	fga "github.com/openfga/api/proto/openfga/v1"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/connector/fgaexport"
)

// filterOf is the function of that name, with OpenFGA's rules if there is a store. It parses the
// subject by itself, because an id can contain '@'.
func (f *storeFlag) filterOf(args []string, subject string) (filter, error) {
	if *f == "" {
		return filterOf(args, subject)
	}
	if len(args) > 2 {
		if subject != "" {
			return filter{}, errSubjectTwice
		}
		subject = args[2]
	}
	text := args[0]
	if len(args) > 1 {
		text += "#" + args[1]
	}
	if text == "" && subject == "" {
		return parseFilter(text) // which refuses it
	}
	if subject == "" {
		parsed, err := f.filter(text)
		return filter{parsed, text}, err
	}
	parsed, err := f.filter("@" + subject)
	if err != nil || text == "" {
		return filter{parsed, "@" + subject}, err
	}
	whole, err := f.filter(text)
	if err != nil {
		return filter{}, err
	}
	if whole.OptionalSubjectFilter != nil {
		return filter{}, errSubjectTwice
	}
	whole.OptionalSubjectFilter = parsed.OptionalSubjectFilter
	return filter{whole, text + "@" + subject}, nil
}

// storeRevision returns at, or else the token of the newest revision.
func storeRevision(ctx context.Context, cl *cli.Client, storeID, at string) (string, error) {
	if at != "" {
		return at, nil
	}
	_, token, err := storeNow(ctx, cl, storeID)
	return token, err
}

func storeExport(cl *cli.Client, storeID, token string) *fgaexport.Export {
	return &fgaexport.Export{Client: cl.OpenFGA, StoreID: storeID, Token: token}
}

// allowedTuples yields the tuples that an import accepts, and counts the others in e.Ignored.
func allowedTuples(ctx context.Context, e *fgaexport.Export, all iter.Seq2[*fga.TupleKey, error]) iter.Seq2[engine.Relationship, error] {
	return func(yield func(engine.Relationship, error) bool) {
		model, err := e.Model(ctx)
		if err != nil {
			yield(engine.Relationship{}, err)
			return
		}
		for key, err := range all {
			if err != nil {
				yield(engine.Relationship{}, err)
				return
			}
			if _, refused := model.Tuple(key); refused != nil {
				e.Ignored++
			} else if !yield(relationshipOfKey(key)) {
				return
			}
		}
	}
}

// matchingTuples is matching for a store. It applies the parts of the filter that Read lacks.
func matchingTuples(ctx context.Context, cl *cli.Client, storeID string, f *v1.RelationshipFilter, at string) iter.Seq2[engine.Relationship, error] {
	return func(yield func(engine.Relationship, error) bool) {
		token, err := storeRevision(ctx, cl, storeID, at)
		if err != nil {
			yield(engine.Relationship{}, err)
			return
		}
		matcher := matcherOf(f)
		for _, user := range usersToRead(ctx, cl, storeID, f.OptionalSubjectFilter) {
			selected := &fga.ReadRequestTupleKey{Object: objectText(f.ResourceType, f.OptionalResourceId), Relation: f.OptionalRelation, User: user}
			for key, err := range storeExport(cl, storeID, token).Read(ctx, selected) {
				var r engine.Relationship
				if err == nil {
					r, err = relationshipOfKey(key)
				}
				if err != nil {
					yield(r, err)
					return
				}
				if matcher.Matches(&r) && !yield(r, nil) {
					return
				}
			}
		}
	}
}

// usersToRead returns filters of Read that together cover a subject filter. In Read, team:ops does
// not select team:ops#member.
func usersToRead(ctx context.Context, cl *cli.Client, storeID string, f *v1.SubjectFilter) []string {
	user := engine.Subject{Object: engine.Object{Type: f.GetSubjectType(), ID: f.GetOptionalSubjectId()}}
	anyUser := []string{""} // Read cannot select a type of users
	if user.ID == "" {
		return anyUser
	}
	if f.OptionalRelation != nil || user.IsWildcard() {
		user.Relation = f.OptionalRelation.GetRelation()
		return []string{user.String()}
	}
	shapes := modelShapes(ctx, cl, storeID)
	if len(shapes) == 0 {
		return anyUser
	}
	users := []string{user.String()}
	for _, s := range shapes {
		if s.subjectType == user.Type {
			user.Relation = s.subjectRelation
			users = append(users, user.String())
		}
	}
	slices.Sort(users)
	return slices.Compact(users)
}
