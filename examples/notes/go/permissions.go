package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
)

const pageSize = 20

func resource(id string) *v1.ObjectReference {
	return &v1.ObjectReference{ObjectType: "note", ObjectId: id}
}

var (
	needsEncoding = regexp.MustCompile(`^$|^=_|[^\w/|=+-]`)
	escaped       = regexp.MustCompile(`[^\w/|+-]`)
)

// subject encodes the name, because IDs cannot contain "@" or ".", and "*" is the wildcard.
func subject(user string) *v1.SubjectReference {
	id := user
	if needsEncoding.MatchString(user) {
		id = "=_" + escaped.ReplaceAllStringFunc(user, func(c string) string {
			return strings.ReplaceAll(fmt.Sprintf("=% x", c), " ", "=")
		})
	}
	return &v1.SubjectReference{Object: &v1.ObjectReference{ObjectType: "user", ObjectId: id}}
}

func consistency(token *v1.ZedToken) *v1.Consistency {
	if token == nil {
		return &v1.Consistency{Requirement: &v1.Consistency_FullyConsistent{FullyConsistent: true}}
	}
	return &v1.Consistency{Requirement: &v1.Consistency_AtLeastAsFresh{AtLeastAsFresh: token}}
}

func (a *app) check(ctx context.Context, n *note, permission, user string) (bool, error) {
	answer, err := a.pemba.CheckPermission(ctx, &v1.CheckPermissionRequest{
		Resource: resource(n.id), Permission: permission, Subject: subject(user), Consistency: consistency(n.token.Load()),
	})
	return answer.GetPermissionship() == v1.CheckPermissionResponse_PERMISSIONSHIP_HAS_PERMISSION, err
}

func (a *app) write(ctx context.Context, op v1.RelationshipUpdate_Operation, n *note, relation, user string) error {
	n.writing.Lock() // an older token must not replace a newer one
	defer n.writing.Unlock()
	n.token.Store(nil) // a write that times out may still commit
	answer, err := a.pemba.WriteRelationships(ctx, &v1.WriteRelationshipsRequest{Updates: []*v1.RelationshipUpdate{{
		Operation: op, Relationship: &v1.Relationship{Resource: resource(n.id), Relation: relation, Subject: subject(user)},
	}}})
	n.token.Store(answer.GetWrittenAt())
	return err
}

type page struct {
	IDs  []string `json:"ids"`
	Next string   `json:"next,omitempty"`
}

func (a *app) lookup(ctx context.Context, user, cursor string) (page, error) {
	request := &v1.LookupResourcesRequest{
		ResourceObjectType: "note", Permission: "view", Subject: subject(user), Consistency: consistency(nil), OptionalLimit: pageSize,
	}
	if cursor != "" {
		request.OptionalCursor = &v1.Cursor{Token: cursor}
	}
	stream, err := a.pemba.LookupResources(ctx, request)
	if err != nil {
		return page{}, err
	}
	p := page{IDs: []string{}}
	for count := 1; ; count++ {
		found, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return p, nil
		} else if err != nil {
			return page{}, err
		}
		if found.Permissionship == v1.LookupPermissionship_LOOKUP_PERMISSIONSHIP_HAS_PERMISSION {
			p.IDs = append(p.IDs, found.ResourceObjectId)
		}
		if count == pageSize {
			p.Next = found.AfterResultCursor.GetToken()
		}
	}
}
