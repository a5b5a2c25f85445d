package servecmd

import (
	"context"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/querycmd"
	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/cli/nodeserver"
	"github.com/pemba-authz/pemba/internal/replica"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// bootstrapRelationships writes one transaction if possible, and otherwise lets the server split them.
func bootstrapRelationships(ctx context.Context, r *replica.Replica, all []engine.Relationship) error {
	if len(all) <= r.MaxImport() {
		in := r.Import()
		err := in.Add(ctx, all...)
		if err == nil && len(all) > 0 {
			_, err = in.Commit(ctx, replica.Proposal{})
		}
		return err
	}
	const create = v1.RelationshipUpdate_OPERATION_CREATE
	updates := func(yield func(*v1.RelationshipUpdate, error) bool) {
		for _, relationship := range all {
			converted, err := cli.WireRelationship(relationship)
			if !yield(&v1.RelationshipUpdate{Operation: create, Relationship: converted}, err) {
				return
			}
		}
	}
	return querycmd.WithStoreNode(r, nodeserver.New, func(n *cli.Node) error {
		w, err := cli.NewClient(n.Conn).StartBulk(ctx, &pembav1.WriteBulkOptions{Operation: create})
		if err == nil {
			_, err = w.Run(updates, func(*pembav1.WriteBulkResponse) {})
		}
		return err
	})
}
