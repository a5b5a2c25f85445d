package pgsource

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strings"
	"unicode/utf8"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	"github.com/pemba-authz/pemba/internal/protocol/objectid"
	"github.com/pemba-authz/pemba/internal/protocol/relproto"
	"github.com/pemba-authz/pemba/internal/protocol/sourcestate"
)

// Inside the connector, the ids of a store are encoded like those of the main schema. So they cannot
// contain the separators of a spooled line, and a user named "*" differs from the wildcard. They are
// decoded in every request and message.

// maxTupleContext is the limit of a store, in bytes as protobuf.
const maxTupleContext = 32 << 10

// plain returns a relationship with the ids that Pemba stores.
func (s *Source) plain(r engine.Relationship) engine.Relationship {
	if s.feedsStore() {
		r.Resource.ID = objectid.ID.Decode(r.Resource.ID)
		r.Subject.ID = objectid.ID.Decode(r.Subject.ID)
	}
	return r
}

// plainKey is plain for a key.
func (s *Source) plainKey(k key) key {
	if s.feedsStore() {
		return k.decoded()
	}
	return k
}

func (k key) decoded() key {
	return key{objectid.ID.Decode(k.resource), objectid.ID.Decode(k.subject)}
}

func relationshipOfTuple(tuple *fga.TupleKey) (r engine.Relationship) {
	objectType, objectID, _ := strings.Cut(tuple.GetObject(), ":")
	r.Resource = engine.Object{Type: objectType, ID: encodeID(objectID)}
	r.Relation = tuple.GetRelation()
	user, userRelation, _ := strings.Cut(tuple.GetUser(), "#")
	userType, userID, _ := strings.Cut(user, ":")
	if userID != engine.Wildcard {
		userID = encodeID(userID)
	}
	r.Subject = engine.Subject{Object: engine.Object{Type: userType, ID: userID}, Relation: userRelation}
	if c := tuple.GetCondition(); c != nil {
		r.Trait = &engine.Trait{Caveat: c.GetName(), Context: cli.ValuesOf(c.GetContext())}
	}
	return r
}

// tupleFilter matches every user if the key has no subject, because Read cannot select a user's type.
func (k key) tupleFilter(g sourcestate.Kind) *fga.ReadRequestTupleKey {
	k = k.decoded()
	if g.Wildcard {
		k.subject = engine.Wildcard
	}
	filter := &fga.ReadRequestTupleKey{Object: g.Type + ":" + k.resource, Relation: g.Relation}
	if k.subject != "" {
		filter.User = k.user(g)
	}
	return filter
}

// checkTupleKey fails unless the ids are valid in OpenFGA. None may pass for a wildcard or a userset.
func (k key) checkTupleKey(g sourcestate.Kind) error {
	k = k.decoded()
	if !utf8.ValidString(k.resource) || !utf8.ValidString(k.subject) {
		return errors.New("an id is not valid UTF-8")
	}
	if k.resource != "" {
		if _, err := fgamodel.ParseObject(g.Type + ":" + k.resource); err != nil {
			return err
		}
	}
	if k.subject == "" {
		return nil
	}
	if k.subject == engine.Wildcard || strings.Contains(k.subject, "#") {
		return fmt.Errorf("the id %.300q would be a wildcard or a userset; give those a rule of their own", k.subject)
	}
	_, err := fgamodel.ParseUser(k.user(g))
	return err
}

func (k key) user(g sourcestate.Kind) string {
	return engine.Subject{Object: engine.Object{Type: g.SubjectType, ID: k.subject}, Relation: g.SubjectRelation}.String()
}

// validateTuple fails if Write would refuse a row, or would round a number of its context.
func (s *Source) validateTuple(r engine.Relationship) error {
	r = s.plain(r)
	tuple := &fga.TupleKey{Object: r.Resource.String(), Relation: r.Relation, User: r.Subject.String()}
	if r.Trait != nil {
		context, err := relproto.Convert(r.Trait.Context, exactNumber)
		if err != nil {
			return fmt.Errorf("its context: %w", err)
		}
		tuple.Condition = &fga.RelationshipCondition{Name: r.Trait.Caveat, Context: context.GetStructValue()}
		if size := proto.Size(tuple.Condition.Context); size > maxTupleContext {
			return fmt.Errorf("its context has %d bytes; at most %d are allowed", size, maxTupleContext)
		}
	}
	_, err := s.models.newest.Tuple(tuple)
	return err
}

func exactNumber(n json.Number) (*structpb.Value, error) {
	f, err := n.Float64()
	if err != nil || math.Abs(f) > relproto.MaxExact {
		return nil, fmt.Errorf("the number %.40s is too large to be exact; write it as a string", n)
	}
	return structpb.NewNumberValue(f), nil
}
