package server

import (
	materialize "github.com/authzed/authzed-go/proto/authzed/api/materialize/v0"
	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	fga "github.com/openfga/api/proto/openfga/v1"

	consolev1 "github.com/pemba-authz/pemba/server/api/pemba/console/v1"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
	"github.com/pemba-authz/pemba/server/internal/scope"
)

// scopeRule returns a *scope.Error if a request is outside a scope.
type scopeRule func(s *scope.Scope, req any) error

// scopeRules has the methods that a scoped key may call. All others are refused.
var scopeRules = map[string]scopeRule{
	// Checks and lookups. Handlers that show traces, trees or sets also call core.MayReveal.
	v1.PermissionsService_CheckPermission_FullMethodName:                                        ruleFor(checkRule[*v1.CheckPermissionRequest]),
	pembav1.ExplainService_Explain_FullMethodName:                                               ruleFor(checkRule[checkRequest]),
	v1.PermissionsService_CheckBulkPermissions_FullMethodName:                                   ruleFor(bulkCheckRule[*v1.CheckBulkPermissionsRequestItem]),
	v1.ExperimentalService_BulkCheckPermission_FullMethodName:                                   ruleFor(bulkCheckRule[*v1.BulkCheckPermissionRequestItem]),
	v1.PermissionsService_LookupResources_FullMethodName:                                        ruleFor(lookupResourcesRule),
	pembav1.LookupService_LookupResources_FullMethodName:                                        ruleFor(lookupResourcesRule),
	materialize.RoaringLookupResourcesService_ExperimentalRoaringLookupResources_FullMethodName: ruleFor(lookupResourcesRule),
	v1.PermissionsService_LookupSubjects_FullMethodName:                                         ruleFor(lookupSubjectsRule),
	pembav1.LookupService_LookupSubjects_FullMethodName:                                         ruleFor(lookupSubjectsRule),
	v1.PermissionsService_ExpandPermissionTree_FullMethodName:                                   ruleFor(resourceRule),
	pembav1.ExplainService_Expand_FullMethodName:                                                ruleFor(resourceRule),
	pembav1.AccessService_CompareAccess_FullMethodName:                                          storeOr(ruleFor(allTypesRule)),
	pembav1.RevisionService_ResolveRevision_FullMethodName:                                      anyScope,

	// Relationships.
	v1.PermissionsService_ReadRelationships_FullMethodName:                                 ruleFor(readRule),
	materialize.RelationshipsService_ExperimentalCountRelationshipsByFilter_FullMethodName: ruleFor(readRule),
	v1.PermissionsService_ExportBulkRelationships_FullMethodName:                           ruleFor(exportRule),
	v1.ExperimentalService_BulkExportRelationships_FullMethodName:                          ruleFor(exportRule),
	v1.WatchService_Watch_FullMethodName:                                                   ruleFor(watchRule),
	consolev1.HistoryService_ReadHistory_FullMethodName:                                    ruleFor(resourceRule),
	v1.PermissionsService_WriteRelationships_FullMethodName:                                ruleFor(writeRule),
	v1.PermissionsService_DeleteRelationships_FullMethodName:                               ruleFor(deleteRule),
	pembav1.TransactionService_WriteBulk_FullMethodName:                                    ruleFor(bulkRule),
	v1.PermissionsService_ImportBulkRelationships_FullMethodName:                           ruleFor(importRule),
	v1.ExperimentalService_BulkImportRelationships_FullMethodName:                          ruleFor(importRule),
	pembav1.TransactionService_WriteTransaction_FullMethodName:                             ruleFor(transactionRule),
	pembav1.ChangeService_ListChanges_FullMethodName:                                       storeOr(ruleFor(filteredRule[*pembav1.ListChangesRequest])),
	pembav1.ChangeService_PlanUndo_FullMethodName:                                          storeOr(ruleFor(planUndoRule)),
	pembav1.ChangeService_Undo_FullMethodName:                                              storeOr(ruleFor(undoRule)),

	// Documents.
	pembav1.DocumentService_GetDocument_FullMethodName:    ruleFor(documentRule[documentRequest]),
	pembav1.DocumentService_WriteDocument_FullMethodName:  ruleFor(documentRule[documentRequest]),
	pembav1.DocumentService_DeleteDocument_FullMethodName: ruleFor(documentRule[documentRequest]),
	pembav1.DocumentService_ListDocuments_FullMethodName:  ruleFor(listDocumentsRule),

	// The schema, which handlers narrow.
	v1.SchemaService_ReadSchema_FullMethodName:                              ruleFor(schemaRule),
	v1.SchemaService_WriteSchema_FullMethodName:                             ruleFor(schemaRule),
	v1.SchemaService_ReflectSchema_FullMethodName:                           ruleFor(schemaRule),
	v1.SchemaService_DiffSchema_FullMethodName:                              ruleFor(schemaRule),
	v1.ExperimentalService_ExperimentalReflectSchema_FullMethodName:         ruleFor(schemaRule),
	v1.ExperimentalService_ExperimentalDiffSchema_FullMethodName:            ruleFor(schemaRule),
	pembav1.SchemaService_ReadSchemaText_FullMethodName:                     ruleFor(schemaRule),
	v1.SchemaService_ComputablePermissions_FullMethodName:                   ruleFor(definitionRule),
	v1.SchemaService_DependentRelations_FullMethodName:                      ruleFor(definitionRule),
	v1.ExperimentalService_ExperimentalComputablePermissions_FullMethodName: ruleFor(definitionRule),
	v1.ExperimentalService_ExperimentalDependentRelations_FullMethodName:    ruleFor(definitionRule),

	// Permission sets.
	pembav1.PermissionSetsService_ReadFollowed_FullMethodName:                  storeOr(ruleFor(schemaRule)),
	pembav1.PermissionSetsService_WriteFollowed_FullMethodName:                 storeOr(ruleFor(writeFollowedRule)),
	pembav1.PermissionSetsService_ListRows_FullMethodName:                      storeOr(ruleFor(rowsRule)),
	pembav1.PermissionSetsService_WatchRows_FullMethodName:                     storeOr(ruleFor(rowsRule)),
	materialize.WatchPermissionSetsService_LookupPermissionSets_FullMethodName: ruleFor(schemaRule),
	materialize.WatchPermissionSetsService_WatchPermissionSets_FullMethodName:  ruleFor(schemaRule),
	materialize.WatchPermissionsService_WatchPermissions_FullMethodName:        ruleFor(watchPermissionsRule),

	// Stores. The handler of ListStores filters.
	fga.OpenFGAService_ListStores_FullMethodName:              anyScope,
	fga.OpenFGAService_Read_FullMethodName:                    ruleFor(storeRule),
	fga.OpenFGAService_Write_FullMethodName:                   ruleFor(storeRule),
	fga.OpenFGAService_Check_FullMethodName:                   ruleFor(storeRule),
	fga.OpenFGAService_BatchCheck_FullMethodName:              ruleFor(storeRule),
	fga.OpenFGAService_Expand_FullMethodName:                  ruleFor(storeRule),
	fga.OpenFGAService_ReadAuthorizationModels_FullMethodName: ruleFor(storeRule),
	fga.OpenFGAService_ReadAuthorizationModel_FullMethodName:  ruleFor(storeRule),
	fga.OpenFGAService_WriteAuthorizationModel_FullMethodName: ruleFor(storeRule),
	fga.OpenFGAService_WriteAssertions_FullMethodName:         ruleFor(storeRule),
	fga.OpenFGAService_ReadAssertions_FullMethodName:          ruleFor(storeRule),
	fga.OpenFGAService_ReadChanges_FullMethodName:             ruleFor(storeRule),
	fga.OpenFGAService_UpdateStore_FullMethodName:             ruleFor(storeRule),
	fga.OpenFGAService_DeleteStore_FullMethodName:             ruleFor(storeRule),
	fga.OpenFGAService_GetStore_FullMethodName:                ruleFor(storeRule),
	fga.OpenFGAService_StreamedListObjects_FullMethodName:     ruleFor(storeRule),
	fga.OpenFGAService_ListObjects_FullMethodName:             ruleFor(storeRule),
	fga.OpenFGAService_ListUsers_FullMethodName:               ruleFor(storeRule),
	pembav1.StoreService_DescribeStore_FullMethodName:         ruleFor(storeRule),
	pembav1.StoreService_ExplainCheck_FullMethodName:          ruleFor(storeRule),
	pembav1.StoreService_DeleteTuples_FullMethodName:          ruleFor(storeRule),
	pembav1.StoreService_WatchStore_FullMethodName:            ruleFor(storeRule),
	pembav1.StoreQueryService_Evaluate_FullMethodName:         ruleFor(storeRule),
	pembav1.StoreQueryService_Search_FullMethodName:           ruleFor(storeRule),
}

func anyScope(*scope.Scope, any) error { return nil }

// ruleFor adapts a rule for one kind of request.
func ruleFor[T any](rule func(*scope.Scope, place, T) error) scopeRule {
	return func(s *scope.Scope, req any) error {
		r, ok := req.(T)
		if !ok {
			return s.Refuse("has a scope, and there is no rule for %T", req)
		}
		return rule(s, place{"the request", -1}, r)
	}
}

// storeOr is for a method that touches only the store in store_id, if that is set.
func storeOr(main scopeRule) scopeRule {
	return func(s *scope.Scope, req any) error {
		if r, ok := req.(storeRequest); ok && r.GetStoreId() != "" {
			return storeRule(s, place{}, r)
		}
		return main(s, req)
	}
}

func refuseMethod(s *scope.Scope, method string) error {
	return s.Refuse("has a scope; %s requires a key without one", method)
}

// checkScope refuses a request that is outside a scope, which may be nil.
func checkScope(s *scope.Scope, method string, req any) error {
	if s == nil {
		return nil
	}
	if rule := scopeRules[method]; rule != nil {
		return rule(s, req)
	}
	return refuseMethod(s, method)
}
