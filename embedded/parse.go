package embedded

import (
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/client"
	"github.com/pemba-authz/pemba/engine"
)

// invalid returns err as INVALID_ARGUMENT, or nil if err is nil.
func invalid(what, text string, err error) error {
	if err == nil {
		return nil
	}
	return status.Errorf(codes.InvalidArgument, "invalid %s %.200q: %v", what, text, err)
}

func subjectOf(s engine.Subject) client.Subject {
	if s.ID == engine.Wildcard {
		return client.Subject{Type: s.Type, Relation: s.Relation, Wildcard: true}
	}
	return client.Subject{Type: s.Type, ID: s.ID, Relation: s.Relation}
}

func parseResource(text string) (client.Object, error) {
	o, err := engine.ParseObject(text)
	return client.Object(o), invalid("resource", text, err)
}

func parseSubject(text string) (client.Subject, error) {
	s, err := engine.ParseSubject(text)
	return subjectOf(s), invalid("subject", text, err)
}

func parseRelationships(texts []string) ([]client.Relationship, error) {
	all := make([]client.Relationship, len(texts))
	for i, text := range texts {
		r, err := engine.ParseRelationship(text)
		if err != nil {
			return nil, invalid("relationship", text, err)
		}
		all[i] = client.Relationship{Resource: client.Object(r.Resource), Relation: r.Relation, Subject: subjectOf(r.Subject)}
		if r.Trait != nil && r.Trait.Caveat != "" {
			all[i] = all[i].With(r.Trait.Caveat, r.Trait.Context)
		}
		if r.Trait != nil && !r.Trait.Expires.IsZero() {
			all[i] = all[i].Until(r.Trait.Expires)
		}
	}
	return all, nil
}
