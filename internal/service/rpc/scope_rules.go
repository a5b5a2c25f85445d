package rpc

import (
	"cmp"
	"fmt"
	"strings"

	materialize "github.com/authzed/authzed-go/proto/authzed/api/materialize/v0"
	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/request/scope"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// Rules read only the request, so a refusal is the same whether or not what it names exists.

// place names a part of a request. It is formatted only for a refusal.
type place struct {
	what  string
	index int // -1 outside a list
}

func (p place) String() string {
	if p.index < 0 {
		return p.what
	}
	return fmt.Sprintf("%s %d", p.what, p.index)
}

// eachInScope applies a rule to the items of a list.
func eachInScope[T any](s *scope.Scope, what string, list []T, rule func(*scope.Scope, place, T) error) error {
	for i, item := range list {
		if err := rule(s, place{what, i}, item); err != nil {
			return err
		}
	}
	return nil
}

func typeRule(s *scope.Scope, at place, name string) error {
	switch {
	case s.Type(name):
		return nil
	case name == "":
		return s.RefuseType("%s omits a type, which requires access to all types", at)
	}
	return s.RefuseType("%s names %.130q", at, name)
}

type (
	resourceRequest interface{ GetResource() *v1.ObjectReference }
	subjectRequest  interface{ GetSubject() *v1.SubjectReference }
	storeRequest    interface{ GetStoreId() string }
	importRequest   interface{ GetRelationships() []*v1.Relationship }
	documentRequest interface{ GetKey() string }
	checkRequest    interface {
		resourceRequest
		subjectRequest
	}
	lookupRequest interface {
		GetResourceObjectType() string
		subjectRequest
	}
	subjectsRequest interface {
		resourceRequest
		GetSubjectObjectType() string
	}
	contextualRequest interface {
		GetContextualRelationships() []*v1.Relationship
	}
	followedPermission interface {
		GetResourceType() string
		GetSubjectType() string
	}
)

func resourceRule(s *scope.Scope, at place, r resourceRequest) error {
	return typeRule(s, at, r.GetResource().GetObjectType())
}

func subjectRule(s *scope.Scope, at place, r *v1.SubjectReference) error {
	return typeRule(s, at, r.GetObject().GetObjectType())
}

func checkRule[T checkRequest](s *scope.Scope, at place, r T) error {
	return cmp.Or(typeRule(s, at, r.GetResource().GetObjectType()), subjectRule(s, at, r.GetSubject()))
}

func bulkCheckRule[T checkRequest](s *scope.Scope, _ place, r interface{ GetItems() []T }) error {
	return eachInScope(s, "item", r.GetItems(), checkRule[T])
}

func lookupResourcesRule(s *scope.Scope, at place, r lookupRequest) error {
	return cmp.Or(typeRule(s, at, r.GetResourceObjectType()), subjectRule(s, at, r.GetSubject()))
}

// lookupWhereRule treats the filter as a second lookup, because it reveals as much.
func lookupWhereRule(s *scope.Scope, at place, r *pembav1.LookupResourcesWhereRequest) error {
	return cmp.Or(lookupResourcesRule(s, at, r), subjectRule(s, place{"the filter", -1}, r.GetWhere().GetSubject()))
}

func lookupSubjectsRule(s *scope.Scope, at place, r subjectsRequest) error {
	return cmp.Or(resourceRule(s, at, r), typeRule(s, at, r.GetSubjectObjectType()))
}

// contextualRule treats contextual relationships as reads: they change nothing, but the answer
// reveals what is stored about their objects.
func contextualRule(s *scope.Scope, _ place, r contextualRequest) error {
	return eachInScope(s, "contextual relationship", r.GetContextualRelationships(), checkRule[*v1.Relationship])
}

func filterRule(s *scope.Scope, at place, f *v1.RelationshipFilter) error {
	err := typeRule(s, at, f.GetResourceType())
	if subject := f.GetOptionalSubjectFilter().GetSubjectType(); err == nil && subject != "" {
		return typeRule(s, at, subject)
	}
	return err
}

func readRule(s *scope.Scope, at place, r interface{ GetRelationshipFilter() *v1.RelationshipFilter }) error {
	return filterRule(s, at, r.GetRelationshipFilter())
}

func exportRule(s *scope.Scope, at place, r interface{ GetOptionalRelationshipFilter() *v1.RelationshipFilter }) error {
	return filterRule(s, at, r.GetOptionalRelationshipFilter())
}

func filteredRule[T interface{ GetFilter() *v1.RelationshipFilter }](s *scope.Scope, at place, r T) error {
	return filterRule(s, at, r.GetFilter())
}

func watchRule(s *scope.Scope, at place, r *v1.WatchRequest) error {
	if len(r.OptionalObjectTypes)+len(r.OptionalRelationshipFilters) == 0 {
		return typeRule(s, at, "")
	}
	return cmp.Or(eachInScope(s, "object type", r.OptionalObjectTypes, typeRule), eachInScope(s, "filter", r.OptionalRelationshipFilters, filterRule))
}

func relationRule(s *scope.Scope, at place, name, relation string) error {
	switch {
	case s.Writes(name, relation):
		return nil
	case name == "":
		return s.RefuseWrite("%s names no resource type", at)
	case relation == "":
		return s.RefuseWrite("%s covers all relations of %.130s", at, name)
	}
	return s.RefuseWrite("%s is of %.130s#%.64s", at, name, relation)
}

func relationshipRule(s *scope.Scope, at place, r *v1.Relationship) error {
	return cmp.Or(relationRule(s, at, r.GetResource().GetObjectType(), r.GetRelation()), subjectRule(s, at, r.GetSubject()))
}

func updateRule(s *scope.Scope, at place, u *v1.RelationshipUpdate) error {
	return relationshipRule(s, at, u.GetRelationship())
}

func writeRule(s *scope.Scope, at place, r *v1.WriteRelationshipsRequest) error {
	return cmp.Or(schemaRule(s, at, r), eachInScope(s, "update", r.Updates, updateRule), eachInScope(s, "precondition", r.OptionalPreconditions, filteredRule))
}

func importRule(s *scope.Scope, _ place, r importRequest) error {
	return eachInScope(s, "this batch's relationship", r.GetRelationships(), relationshipRule)
}

func deleteFilterRule(s *scope.Scope, at place, f *v1.RelationshipFilter) error {
	return cmp.Or(relationRule(s, at, f.GetResourceType(), f.GetOptionalRelation()), filterRule(s, at, f))
}

func deleteRule(s *scope.Scope, at place, r *v1.DeleteRelationshipsRequest) error {
	return cmp.Or(deleteFilterRule(s, at, r.RelationshipFilter), eachInScope(s, "precondition", r.OptionalPreconditions, filteredRule))
}

func deleteMatchingRule(s *scope.Scope, at place, r *pembav1.DeleteMatchingRequest) error {
	return cmp.Or(schemaRule(s, at, r), deleteRule(s, at, cmp.Or(r.Delete, &v1.DeleteRelationshipsRequest{})))
}

func transactionRule(s *scope.Scope, _ place, r *pembav1.WriteTransactionRequest) error {
	return cmp.Or(eachInScope(s, "update", r.Updates, updateRule), eachInScope(s, "precondition", r.Preconditions, filteredRule),
		eachInScope(s, "guard", r.Guards, checkRule), eachInScope(s, "document update", r.DocumentUpdates, documentRule),
		eachInScope(s, "document precondition", r.DocumentPreconditions, documentRule), eachInScope(s, "delete", r.Deletes, deleteFilterRule))
}

// deleteObjectRule leaves the relations to admission, because they depend on the schema.
func deleteObjectRule(s *scope.Scope, at place, r *pembav1.DeleteObjectRequest) error {
	return typeRule(s, at, r.GetObject().GetObjectType())
}

func deleteCascadeRule(s *scope.Scope, at place, r *pembav1.DeleteCascadeRequest) error {
	return cascadeRule(s, at, r.GetCascade())
}

func cascadeRule(s *scope.Scope, at place, c *pembav1.Cascade) error {
	return cmp.Or(typeRule(s, at, c.GetObject().GetObjectType()), eachInScope(s, "relation", c.GetRelations(), restrictionRule),
		eachInScope(s, "parent relation", c.GetParents(), restrictionRule), eachInScope(s, "owning relation", c.GetOwns(), restrictionRule))
}

func deleteWithinRule(s *scope.Scope, at place, r *pembav1.DeleteWithinRequest) error {
	return membershipRule(s, at, r.GetMembership())
}

func membershipRule(s *scope.Scope, at place, m *pembav1.Membership) error {
	return cmp.Or(typeRule(s, at, m.GetMember().GetObjectType()), cascadeRule(s, at, m.GetWithin()))
}

// readCascadeRule leaves the types that refer to the cascade's objects to the handler.
func readCascadeRule(s *scope.Scope, at place, r *pembav1.ReadCascadeRequest) error {
	f := r.GetFilter()
	return cmp.Or(cascadeRule(s, at, r.GetCascade()), restrictionRule(s, at, f.GetResourceType()), restrictionRule(s, at, f.GetOptionalSubjectFilter().GetSubjectType()))
}

func importUpdatesRule(s *scope.Scope, at place, r *pembav1.ImportUpdatesRequest) error {
	return bulkRule(s, at, &pembav1.WriteBulkRequest{Updates: r.Updates})
}

func bulkRule(s *scope.Scope, at place, r *pembav1.WriteBulkRequest) error {
	err := cmp.Or(schemaRule(s, at, r), eachInScope(s, "this batch's update", r.Updates, updateRule))
	if d := r.Options.GetDelete(); d != nil {
		err = cmp.Or(err, deleteRule(s, at, d))
	}
	if d := r.Options.GetProgress(); d != nil {
		err = cmp.Or(err, documentRule(s, at, d))
	}
	return err
}

func replaceRule(s *scope.Scope, at place, r *pembav1.ReplaceRequest) error {
	return cmp.Or(schemaRule(s, at, r), eachInScope(s, "filter", r.Options.GetFilters(), deleteFilterRule), importRule(s, at, r))
}

// selectionRule treats an undo as a read. Its plan confines what the revisions changed.
func selectionRule(s *scope.Scope, at place, r interface{ GetSelection() *pembav1.UndoSelection }) error {
	return undoRule(s, at, r.GetSelection())
}

func undoRule(s *scope.Scope, at place, u *pembav1.UndoSelection) error {
	return cmp.Or(
		optionalFilterRule(s, at, u.GetFilter()),
		eachInScope(s, "excluded subject", u.GetExcludedSubjects(), restrictionRule),
		eachInScope(s, "included subject", u.GetIncludedSubjects(), restrictionRule),
	)
}

func optionalFilterRule(s *scope.Scope, at place, f *v1.RelationshipFilter) error {
	if f == nil {
		return schemaRule(s, at, f)
	}
	return filterRule(s, place{"the filter", -1}, f)
}

// compareRule has the rules of the proposed write. The handler joins a schema, and narrows the result.
func compareRule(s *scope.Scope, at place, r *pembav1.CompareAccessRequest) error {
	var cascade error
	if c := r.GetCascade(); c != nil {
		cascade = cascadeRule(s, at, c)
	}
	if m := r.GetMembership(); m != nil {
		cascade = membershipRule(s, at, m)
	}
	if r.Within != nil {
		cascade = cmp.Or(cascade, cascadeRule(s, at, r.Within))
	}
	return cmp.Or(cascade, undoRule(s, at, r.GetUndo()),
		restrictionRule(s, at, r.Resource), restrictionRule(s, at, r.Subject), eachInScope(s, "permission", r.Permissions, restrictionRule),
		proposedWriteRule(s, at, r.GetWrite()))
}

// listChangesRule requires a filter also with within, whose objects can name subjects of any type.
func listChangesRule(s *scope.Scope, at place, r *pembav1.ListChangesRequest) error {
	err := filteredRule(s, at, r)
	if err != nil || r.Within == nil {
		return err
	}
	return cascadeRule(s, at, r.Within)
}

func planWriteRule(s *scope.Scope, at place, r *pembav1.PlanWriteRequest) error {
	if r.Cascade != nil {
		return cascadeRule(s, at, r.Cascade)
	}
	if r.Membership != nil {
		return membershipRule(s, at, r.Membership)
	}
	return cmp.Or(schemaRule(s, at, r), proposedWriteRule(s, at, r.Write))
}

func proposedWriteRule(s *scope.Scope, at place, w *pembav1.ProposedWrite) error {
	if o := apiconv.DeletedObject(w); o != nil {
		return deleteObjectRule(s, at, &pembav1.DeleteObjectRequest{Object: o})
	}
	return cmp.Or(eachInScope(s, "update", w.GetUpdates(), updateRule), eachInScope(s, "delete", w.GetDeletes(), deleteFilterRule),
		eachInScope(s, "precondition", w.GetPreconditions(), filteredRule), eachInScope(s, "move", w.GetMoves(), moveRule))
}

// restrictionRule is for TYPE, TYPE:ID and TYPE#NAME.
func restrictionRule(s *scope.Scope, at place, text string) error {
	if text == "" {
		return nil
	}
	return typeRule(s, at, text[:strings.IndexAny(text+":", ":#")])
}

func moveRule(s *scope.Scope, at place, m *pembav1.ProposedMove) error {
	if m.GetSubjects() && !s.AllTypes() {
		return s.RefuseType("%s rewrites subjects in any type, which requires access to all types", at)
	}
	return cmp.Or(relationRule(s, at, m.GetResourceType(), m.GetFrom()), relationRule(s, at, m.GetResourceType(), m.GetTo()))
}

func documentRule[T documentRequest](s *scope.Scope, at place, r T) error {
	if !s.Document(r.GetKey()) {
		return s.Refuse("may not access the document %.200q, which %s names; documents= lists its prefixes", r.GetKey(), at)
	}
	return nil
}

func listDocumentsRule(s *scope.Scope, _ place, r *pembav1.ListDocumentsRequest) error {
	if !s.Document(r.Prefix) {
		return s.Refuse("may not list the documents under %.200q; documents= lists its prefixes", r.Prefix)
	}
	return nil
}

// schemaRule admits a key that has any type. The handler applies the scope to the schema.
func schemaRule(s *scope.Scope, at place, _ any) error {
	if !s.AnyType() {
		return s.Refuse("may access only its stores; %s names no store", at)
	}
	return nil
}

func definitionRule(s *scope.Scope, at place, r interface{ GetDefinitionName() string }) error {
	return typeRule(s, at, r.GetDefinitionName())
}

func followedRule[T followedPermission](s *scope.Scope, at place, p T) error {
	return cmp.Or(typeRule(s, at, p.GetResourceType()), typeRule(s, at, p.GetSubjectType()))
}

func rowsRule(s *scope.Scope, at place, r interface {
	GetFollow() []*pembav1.FollowedPermission
}) error {
	return cmp.Or(schemaRule(s, at, r), eachInScope(s, "permission", r.GetFollow(), followedRule))
}

func watchPermissionsRule(s *scope.Scope, at place, r *materialize.WatchPermissionsRequest) error {
	return cmp.Or(schemaRule(s, at, r), eachInScope(s, "permission", r.Permissions, followedRule))
}

// writeFollowedRule requires the whole type, because others may depend on its sets.
func writeFollowedRule(s *scope.Scope, _ place, r *pembav1.WriteFollowedRequest) error {
	owned := func(s *scope.Scope, at place, p *pembav1.FollowedPermission) error {
		return cmp.Or(relationRule(s, at, p.GetResourceType(), ""), followedRule(s, at, p))
	}
	return cmp.Or(eachInScope(s, "follow", r.Follow, owned), eachInScope(s, "unfollow", r.Unfollow, owned))
}

func sourceRoundRule(s *scope.Scope, at place, r *pembav1.WriteSourceRoundRequest) error {
	return cmp.Or(storeRule(s, at, r), documentRule(s, at, r.GetDocument()))
}

func sourceBulkRule(s *scope.Scope, at place, r *pembav1.WriteSourceBulkRequest) error {
	if d := r.GetRequest().GetOptions().GetProgress(); d != nil {
		return cmp.Or(storeRule(s, at, r), documentRule(s, at, d))
	}
	return storeRule(s, at, r)
}

func storeRule(s *scope.Scope, _ place, r storeRequest) error {
	if !s.Store(r.GetStoreId()) {
		return s.Refuse("may not access the store %.40q; stores= lists the ids of its stores", r.GetStoreId())
	}
	return nil
}
