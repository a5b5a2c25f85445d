package openfga

import (
	"github.com/oklog/ulid/v2"
	fga "github.com/openfga/api/proto/openfga/v1"

	"github.com/pemba-authz/pemba/internal/format/fgamodel"
)

// ValidateModel returns the reason why WriteAuthorizationModel would refuse a model, in any store.
func (s *Service) ValidateModel(m *fga.AuthorizationModel) error {
	id := ulid.ULID{}.String()
	m = &fga.AuthorizationModel{Id: id, SchemaVersion: m.GetSchemaVersion(), TypeDefinitions: m.GetTypeDefinitions(), Conditions: m.GetConditions()}
	if err := s.checkModelSize(m); err != nil {
		return err
	}
	if _, err := fgamodel.Compile(m, SharedPrefix, s.conditions); err != nil { // drafts stay out of the cache
		return err
	}
	if len(m.TypeDefinitions) == 0 {
		return Invalid("the model has no types; add one, such as: type user")
	}
	return Validate(&fga.WriteAuthorizationModelRequest{StoreId: id, SchemaVersion: m.SchemaVersion, TypeDefinitions: m.TypeDefinitions, Conditions: m.Conditions})
}
