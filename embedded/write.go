package embedded

import (
	"cmp"
	"context"

	"github.com/pemba-authz/pemba/client"
)

// WriteSchema replaces the schema. It fails if stored relationships would become invalid.
func (db *DB) WriteSchema(ctx context.Context, schema string) error {
	_, err := db.client.WriteSchema(ctx, schema)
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
	writes, writeErr := parseRelationships(c.Write)
	deletes, deleteErr := parseRelationships(c.Delete)
	if err := cmp.Or(writeErr, deleteErr); err != nil {
		return err
	}
	_, err := db.client.Commit(ctx, client.Transaction{Touch: writes, Delete: deletes})
	return err
}
