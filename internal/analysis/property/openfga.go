package property

import (
	fga "github.com/openfga/api/proto/openfga/v1"

	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	"github.com/pemba-authz/pemba/schema"
)

// OfOpenFGA compiles an OpenFGA model, whose statements only its text has.
func OfOpenFGA(source *fga.AuthorizationModel, statements []schema.Statement) (*Model, error) {
	const prefix = "store/"
	compiled, err := fgamodel.Compile(source, prefix, caveat.NewOpenFGA(0))
	if err != nil {
		return nil, err
	}
	return &Model{Schema: compiled.Schema, Statements: statements, Prefix: prefix}, nil
}
