package server

import (
	"context"
	"fmt"
	"strings"

	materialize "github.com/authzed/authzed-go/proto/authzed/api/materialize/v0"
	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	fga "github.com/openfga/api/proto/openfga/v1"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/protobuf/reflect/protoreflect"

	consolev1 "github.com/pemba-authz/pemba/server/api/pemba/console/v1"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
	"github.com/pemba-authz/pemba/server/internal/core"
)

// Role says which calls a caller may make. Each role includes the roles before it.
type Role uint8

const (
	RoleNone  Role = iota // health and reflection, which need no token
	RoleCheck             // check and look up permissions
	RoleRead              // read the schema, relationships, documents and their changes
	RoleWrite             // change relationships and documents
	RoleAdmin             // change the schema and the cluster
)

var roleNames = [...]string{"none", "check", "read", "write", "admin"}

// String returns the name of the role, as ParseRole reads it.
func (r Role) String() string { return roleNames[r] }

// ParseRole reads "check", "read", "write" or "admin".
func ParseRole(text string) (Role, error) {
	for i, name := range roleNames[RoleCheck:] {
		if text == name {
			return RoleCheck + Role(i), nil
		}
	}
	return RoleNone, fmt.Errorf("%q is not a role; the roles are %s", text, strings.Join(roleNames[RoleCheck:], ", "))
}

// needs returns the role that a method requires. No other place decides this.
// Methods that are not listed require the highest role.
func needs(method string) Role {
	switch method {
	case
		v1.PermissionsService_CheckPermission_FullMethodName,
		v1.PermissionsService_CheckBulkPermissions_FullMethodName,
		v1.PermissionsService_LookupResources_FullMethodName,
		v1.PermissionsService_LookupSubjects_FullMethodName,
		fga.OpenFGAService_Check_FullMethodName,
		fga.OpenFGAService_BatchCheck_FullMethodName,
		fga.OpenFGAService_ListObjects_FullMethodName,
		fga.OpenFGAService_StreamedListObjects_FullMethodName,
		fga.OpenFGAService_ListUsers_FullMethodName,
		pembav1.StoreQueryService_Evaluate_FullMethodName,
		pembav1.StoreQueryService_Search_FullMethodName,
		pembav1.LookupService_LookupResources_FullMethodName,
		pembav1.LookupService_LookupSubjects_FullMethodName,
		pembav1.RevisionService_ResolveRevision_FullMethodName,
		v1.ExperimentalService_BulkCheckPermission_FullMethodName,
		materialize.RoaringLookupResourcesService_ExperimentalRoaringLookupResources_FullMethodName:
		return RoleCheck
	case
		v1.PermissionsService_ExpandPermissionTree_FullMethodName,
		v1.PermissionsService_ReadRelationships_FullMethodName,
		v1.PermissionsService_ExportBulkRelationships_FullMethodName,
		v1.SchemaService_ReadSchema_FullMethodName,
		v1.SchemaService_ReflectSchema_FullMethodName,
		v1.SchemaService_ComputablePermissions_FullMethodName,
		v1.SchemaService_DependentRelations_FullMethodName,
		v1.SchemaService_DiffSchema_FullMethodName,
		v1.WatchService_Watch_FullMethodName,
		materialize.WatchPermissionSetsService_WatchPermissionSets_FullMethodName,
		materialize.WatchPermissionSetsService_LookupPermissionSets_FullMethodName,
		materialize.WatchPermissionsService_WatchPermissions_FullMethodName,
		materialize.WatchPermissionSetsService_DownloadPermissionSets_FullMethodName,
		materialize.RelationshipsService_ExperimentalCountRelationshipsByFilter_FullMethodName,
		v1.ExperimentalService_BulkExportRelationships_FullMethodName,
		v1.ExperimentalService_ExperimentalReflectSchema_FullMethodName,
		v1.ExperimentalService_ExperimentalComputablePermissions_FullMethodName,
		v1.ExperimentalService_ExperimentalDependentRelations_FullMethodName,
		v1.ExperimentalService_ExperimentalDiffSchema_FullMethodName,
		v1.ExperimentalService_ExperimentalCountRelationships_FullMethodName,
		pembav1.PermissionSetsService_ReadFollowed_FullMethodName,
		pembav1.PermissionSetsService_ListRows_FullMethodName,
		pembav1.AccessService_CompareAccess_FullMethodName,
		pembav1.PermissionSetsService_WatchRows_FullMethodName,
		pembav1.SchemaService_ReadSchemaText_FullMethodName,
		pembav1.ClusterService_Status_FullMethodName,
		pembav1.ClusterService_GetAutopilot_FullMethodName,
		pembav1.ClusterService_StateHash_FullMethodName,
		pembav1.ExplainService_Explain_FullMethodName,
		pembav1.ExplainService_Expand_FullMethodName,
		pembav1.DocumentService_GetDocument_FullMethodName,
		pembav1.DocumentService_ListDocuments_FullMethodName,
		pembav1.StoreService_DescribeStore_FullMethodName,
		pembav1.StoreService_ExplainCheck_FullMethodName,
		pembav1.StoreService_WatchStore_FullMethodName,
		fga.OpenFGAService_Read_FullMethodName,
		fga.OpenFGAService_ReadChanges_FullMethodName,
		fga.OpenFGAService_Expand_FullMethodName,
		fga.OpenFGAService_GetStore_FullMethodName,
		fga.OpenFGAService_ListStores_FullMethodName,
		fga.OpenFGAService_ReadAuthorizationModel_FullMethodName,
		fga.OpenFGAService_ReadAuthorizationModels_FullMethodName,
		fga.OpenFGAService_ReadAssertions_FullMethodName,
		consolev1.SchemaToolsService_DiagnoseSchema_FullMethodName,
		consolev1.ModelToolsService_DiagnoseModel_FullMethodName,
		consolev1.ModelToolsService_ParseStoreFile_FullMethodName,
		consolev1.SchemaToolsService_ReviewSchema_FullMethodName,
		consolev1.SchemaToolsService_ListSchemas_FullMethodName,
		consolev1.SchemaToolsService_ReadSchema_FullMethodName,
		consolev1.SchemaToolsService_DiffSchemas_FullMethodName,
		consolev1.SchemaToolsService_DescribeRelation_FullMethodName,
		consolev1.AssertionService_ListAssertions_FullMethodName,
		consolev1.AssertionService_RunAssertions_FullMethodName,
		consolev1.SandboxService_StartSandbox_FullMethodName,
		consolev1.SandboxService_RunSandbox_FullMethodName,
		consolev1.SandboxService_CheckSandbox_FullMethodName,
		consolev1.SandboxService_ImportSandbox_FullMethodName,
		consolev1.SandboxService_ExportSandbox_FullMethodName,
		consolev1.HistoryService_ReadHistory_FullMethodName,
		pembav1.ChangeService_ListChanges_FullMethodName,
		pembav1.ChangeService_PlanUndo_FullMethodName,
		consolev1.NodeService_ReadSeries_FullMethodName:
		return RoleRead
	case
		v1.PermissionsService_WriteRelationships_FullMethodName,
		v1.PermissionsService_DeleteRelationships_FullMethodName,
		v1.PermissionsService_ImportBulkRelationships_FullMethodName,
		pembav1.TransactionService_WriteBulk_FullMethodName,
		v1.ExperimentalService_BulkImportRelationships_FullMethodName,
		v1.ExperimentalService_ExperimentalRegisterRelationshipCounter_FullMethodName,
		v1.ExperimentalService_ExperimentalUnregisterRelationshipCounter_FullMethodName,
		pembav1.ChangeService_Undo_FullMethodName,
		pembav1.DocumentService_WriteDocument_FullMethodName,
		pembav1.DocumentService_DeleteDocument_FullMethodName,
		pembav1.TransactionService_WriteTransaction_FullMethodName,
		pembav1.StoreService_DeleteTuples_FullMethodName,
		pembav1.MoveService_MoveRelationships_FullMethodName,
		fga.OpenFGAService_Write_FullMethodName,
		fga.OpenFGAService_WriteAssertions_FullMethodName,
		consolev1.AssertionService_SaveAssertions_FullMethodName,
		consolev1.AssertionService_DeleteAssertions_FullMethodName:
		return RoleWrite
	case
		healthv1.Health_Check_FullMethodName,
		healthv1.Health_List_FullMethodName,
		healthv1.Health_Watch_FullMethodName:
		return RoleNone
	}
	if strings.HasPrefix(method, "/grpc.reflection.") {
		return RoleNone
	}
	return RoleAdmin // writes of schemas, changes of the cluster, backups, facts about nodes, and methods that are not listed
}

// isAdmin is for handlers whose required role depends on stored data.
func (s *Server) isAdmin(ctx context.Context) bool {
	c := core.CallOf(ctx)
	return s.config.Auth == nil || c != nil && Role(c.Role) >= RoleAdmin
}

// evaluates reports whether the call of ctx evaluates permissions.
func evaluates(ctx context.Context) bool {
	c := core.CallOf(ctx)
	if c == nil {
		return false
	}
	switch c.Method {
	case v1.PermissionsService_ExpandPermissionTree_FullMethodName,
		pembav1.ExplainService_Explain_FullMethodName, pembav1.ExplainService_Expand_FullMethodName:
		return true
	}
	return needs(c.Method) == RoleCheck
}

// isWrite reports whether a method can change something.
func isWrite(m protoreflect.MethodDescriptor) bool {
	method := fmt.Sprintf("/%s/%s", m.Parent().FullName(), m.Name())
	return needs(method) >= RoleWrite && !readsOnly(method) && !strings.HasPrefix(string(m.Name()), "Read")
}
