package embedded

import (
	"context"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
)

// WriteSchema replaces the schema. It fails if stored relationships would become invalid.
func (db *DB) WriteSchema(ctx context.Context, schema string) error {
	_, err := v1.NewSchemaServiceClient(db.conn).WriteSchema(ctx, &v1.WriteSchemaRequest{Schema: schema})
	return err
}

// Write creates or replaces relationships, such as "document:plan#viewer@user:ana", atomically.
func (db *DB) Write(ctx context.Context, relationships ...string) error {
	return db.Apply(ctx, Changes{Write: relationships})
}

// Delete removes relationships atomically. Those that do not exist are ignored.
func (db *DB) Delete(ctx context.Context, relationships ...string) error {
	return db.Apply(ctx, Changes{Delete: relationships})
}

// Changes lists the relationships of one transaction: at most 1,000, each at most once.
type Changes struct {
	Write, Delete []string
}

// Apply writes and deletes relationships in one transaction.
func (db *DB) Apply(ctx context.Context, c Changes) error {
	writes, err := parseUpdates(v1.RelationshipUpdate_OPERATION_TOUCH, c.Write)
	if err != nil {
		return err
	}
	deletes, err := parseUpdates(v1.RelationshipUpdate_OPERATION_DELETE, c.Delete)
	if err != nil {
		return err
	}
	_, err = db.permissions.WriteRelationships(ctx, &v1.WriteRelationshipsRequest{Updates: append(writes, deletes...)})
	return err
}
