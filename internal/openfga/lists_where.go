package openfga

import (
	"context"
	"net/url"
	"strings"
	"unicode/utf8"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
)

// where returns the filter of a list of objects with the names of the shared model, or nil. It confirms
// the header, so a stream must call it before the first response.
func (v *view) where(ctx context.Context, objectType string) (*engine.ResourceFilter, error) {
	values := headers.Values(ctx, headers.Where)
	if len(values) > 1 {
		return nil, invalid("the header Pemba-Where has %d values; send one", len(values))
	}
	if len(values) == 0 || values[0] == "" {
		return nil, nil
	}
	relation, user, ok := splitWhere(values[0])
	if !ok {
		return nil, invalid("the header Pemba-Where is %.300q; write RELATION@USER, such as parent@folder:plans. "+
			"Unless that is ASCII, percent-encode all of it as UTF-8, including the @", values[0])
	}
	filter, err := v.resourceFilter(objectType, relation, user)
	if err != nil {
		return nil, invalid("the header Pemba-Where: %v", err)
	}
	_ = grpc.SetHeader(ctx, metadata.Pairs(headers.Where, values[0])) // it fails only if the caller has left
	return filter, nil
}

// resourceFilter validates a filter against the model.
func (v *view) resourceFilter(objectType, relation, user string) (*engine.ResourceFilter, error) {
	if _, err := v.model.Type(objectType, relation); err != nil {
		return nil, err
	}
	subject, err := v.model.User(user)
	if err != nil {
		return nil, err
	}
	return &engine.ResourceFilter{Relation: relation, Subject: subject}, nil
}

// splitWhere decodes only a text without a literal @, because an id may itself contain %2F.
func splitWhere(text string) (relation, user string, ok bool) {
	if !strings.Contains(text, "@") {
		decoded, err := url.PathUnescape(text)
		if err != nil {
			return "", "", false
		}
		text = decoded
	}
	relation, user, ok = strings.Cut(text, "@")
	return relation, user, ok && relation != "" && utf8.ValidString(text)
}

// objectCandidates begins a list of objects.
func (q *question) objectCandidates(ctx context.Context, e *engine.Engine) (*engine.ResourceCandidates, error) {
	if q.where == nil {
		return e.ResourceCandidates(ctx, q.object.Type, q.relation, q.user)
	}
	return e.ResourceCandidatesWhere(ctx, q.object.Type, q.relation, q.user, *q.where)
}

// listName identifies a list in its page tokens. It has stored names, so that no other store accepts
// them. No name or id contains a tab.
func (v *view) listName(q *question) string {
	name := v.storedNames(engine.Relationship{Resource: q.object, Relation: q.relation, Subject: q.user}).String()
	if q.where == nil {
		return name
	}
	where := *q.where
	where.Subject.Type = v.prefixes().StoredType(where.Subject.Type)
	return name + "\t" + where.String()
}
