package schemacmd

import (
	"context"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/relationshipcmd"
	"github.com/pemba-authz/pemba/internal/cli"
)

// ReadFirstSchema is a relationshipcmd.SchemaReader, which takes what "schema write" takes.
func ReadFirstSchema(ctx context.Context, a *cli.App, name string, inStore bool) (relationshipcmd.SchemaWriter, error) {
	if inStore {
		m, err := readModelFile(ctx, a, name, "omit --store")
		return func(cl *cli.Client, storeID string) error {
			_, err := new(schemaChange).sendModel(ctx, cl, storeID, m)
			return err
		}, err
	}
	input, err := cli.UntilDone(ctx, func() (string, error) { return readSchemaFile(a, name) })
	if err != nil {
		return nil, err
	}
	_, text, err := compileToWrite(a, name, input)
	return func(cl *cli.Client, _ string) error {
		_, err := cl.Schemas.WriteSchema(ctx, &v1.WriteSchemaRequest{Schema: text})
		return err
	}, err
}
