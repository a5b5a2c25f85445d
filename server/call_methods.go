package server

import (
	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// policy is what the interceptors enforce for one RPC.
type policy struct {
	role   Role      // of a key; the portal's handlers authorize people themselves
	scope  scopeRule // nil refuses keys that have a scope
	traits trait
}

type trait uint16

const (
	writes      trait = 1 << iota // changes state, so it is logged and refuses unknown JSON fields
	strict                        // is treated like a write in both respects
	decides                       // evaluates permissions, so it fails on a stale or incomplete copy
	servesSets                    // feeds copies of permissions, so it is UNAVAILABLE on a stale copy
	watches                       // counts against Limits.Watches, and lasts until the server drains
	longRunning                   // is unary, but has the timeout of streams
	noTimeout                     // lasts as long as its input
	paced                         // waits for the key's rate, because a client cannot repeat one message
	anonymous                     // precedes a session
	guessable                     // could be used to guess secrets, so it is limited per address
	anyRole                       // accepts keys of every role
	clockAware                    // see core.Call.ClockAware
)

// has reports whether the RPC has any of the traits.
func (p policy) has(t trait) bool { return p.traits&t != 0 }

// policyOf returns the row of a method. A service that an embedding program adds requires admin.
func policyOf(method string) policy {
	if p, ok := policies[method]; ok {
		return p
	}
	return policy{RoleAdmin, nil, writes}
}

func byFullMethod(services map[string]map[string]policy) map[string]policy {
	all := map[string]policy{}
	for service, methods := range services {
		for name, p := range methods {
			all["/"+service+"/"+name] = p
		}
	}
	return all
}

// policies has a row for every RPC. Scope rules see only the request: handlers narrow schemas and
// lists of stores, and call core.MayReveal before they show traces, trees or sets.
var policies = byFullMethod(map[string]map[string]policy{
	"authzed.api.v1.ExperimentalService": {
		"BulkImportRelationships":                   {RoleWrite, ruleFor(importRule), writes | paced},
		"BulkExportRelationships":                   {RoleRead, ruleFor(exportRule), clockAware},
		"BulkCheckPermission":                       {RoleCheck, ruleFor(bulkCheckRule[*v1.BulkCheckPermissionRequestItem]), decides | clockAware},
		"ExperimentalReflectSchema":                 {RoleRead, ruleFor(schemaRule), 0},
		"ExperimentalComputablePermissions":         {RoleRead, ruleFor(definitionRule), 0},
		"ExperimentalDependentRelations":            {RoleRead, ruleFor(definitionRule), 0},
		"ExperimentalDiffSchema":                    {RoleRead, ruleFor(schemaRule), 0},
		"ExperimentalRegisterRelationshipCounter":   {RoleWrite, nil, writes},
		"ExperimentalCountRelationships":            {RoleRead, nil, 0},
		"ExperimentalUnregisterRelationshipCounter": {RoleWrite, nil, writes},
	},
	"authzed.api.v1.PermissionsService": {
		"ReadRelationships":       {RoleRead, ruleFor(readRule), clockAware},
		"WriteRelationships":      {RoleWrite, ruleFor(writeRule), writes | clockAware},
		"DeleteRelationships":     {RoleWrite, ruleFor(deleteRule), writes | longRunning | clockAware},
		"CheckPermission":         {RoleCheck, ruleFor(checkRule[*v1.CheckPermissionRequest]), decides | clockAware},
		"CheckBulkPermissions":    {RoleCheck, ruleFor(bulkCheckRule[*v1.CheckBulkPermissionsRequestItem]), decides | clockAware},
		"ExpandPermissionTree":    {RoleRead, ruleFor(resourceRule), decides | clockAware},
		"LookupResources":         {RoleCheck, ruleFor(lookupResourcesRule), decides | clockAware},
		"LookupSubjects":          {RoleCheck, ruleFor(lookupSubjectsRule), decides | clockAware},
		"ImportBulkRelationships": {RoleWrite, ruleFor(importRule), writes | paced},
		"ExportBulkRelationships": {RoleRead, ruleFor(exportRule), clockAware},
	},
	"authzed.api.v1.SchemaService": {
		"ReadSchema":            {RoleRead, ruleFor(schemaRule), clockAware},
		"WriteSchema":           {RoleAdmin, ruleFor(schemaRule), writes | clockAware},
		"ReflectSchema":         {RoleRead, ruleFor(schemaRule), clockAware},
		"ComputablePermissions": {RoleRead, ruleFor(definitionRule), clockAware},
		"DependentRelations":    {RoleRead, ruleFor(definitionRule), clockAware},
		"DiffSchema":            {RoleRead, ruleFor(schemaRule), clockAware},
	},
	"authzed.api.v1.WatchService": {
		"Watch": {RoleRead, ruleFor(watchRule), watches | clockAware},
	},
	"authzed.api.materialize.v0.RelationshipsService": {
		"ExperimentalCountRelationshipsByFilter": {RoleRead, ruleFor(readRule), 0},
	},
	"authzed.api.materialize.v0.RoaringLookupResourcesService": {
		"ExperimentalRoaringLookupResources": {RoleCheck, ruleFor(lookupResourcesRule), decides},
	},
	"authzed.api.materialize.v0.WatchPermissionsService": {
		"WatchPermissions": {RoleRead, ruleFor(watchPermissionsRule), servesSets | watches},
	},
	"authzed.api.materialize.v0.WatchPermissionSetsService": {
		"WatchPermissionSets":    {RoleRead, ruleFor(schemaRule), servesSets | watches},
		"LookupPermissionSets":   {RoleRead, ruleFor(schemaRule), servesSets},
		"DownloadPermissionSets": {RoleRead, nil, 0},
	},
	"openfga.v1.OpenFGAService": {
		"Read":                    {RoleRead, ruleFor(storeRule), clockAware},
		"Write":                   {RoleWrite, ruleFor(storeRule), writes | clockAware},
		"Check":                   {RoleCheck, ruleFor(storeRule), decides | clockAware},
		"BatchCheck":              {RoleCheck, ruleFor(storeRule), decides | clockAware},
		"Expand":                  {RoleRead, ruleFor(storeRule), decides | clockAware},
		"ReadAuthorizationModels": {RoleRead, ruleFor(storeRule), clockAware},
		"ReadAuthorizationModel":  {RoleRead, ruleFor(storeRule), clockAware},
		"WriteAuthorizationModel": {RoleAdmin, ruleFor(storeRule), writes | clockAware},
		"WriteAssertions":         {RoleWrite, ruleFor(storeRule), writes | clockAware},
		"ReadAssertions":          {RoleRead, ruleFor(storeRule), clockAware},
		"ReadChanges":             {RoleRead, ruleFor(storeRule), clockAware},
		"CreateStore":             {RoleAdmin, nil, writes | clockAware},
		"UpdateStore":             {RoleAdmin, ruleFor(storeRule), writes | clockAware},
		"DeleteStore":             {RoleAdmin, ruleFor(storeRule), writes | clockAware},
		"GetStore":                {RoleRead, ruleFor(storeRule), clockAware},
		"ListStores":              {RoleRead, anyScope, clockAware},
		"StreamedListObjects":     {RoleCheck, ruleFor(storeRule), decides | clockAware},
		"ListObjects":             {RoleCheck, ruleFor(storeRule), decides | clockAware},
		"ListUsers":               {RoleCheck, ruleFor(storeRule), decides | clockAware},
	},
	"pemba.v1.AccessService": {
		"CompareAccess": {RoleRead, storeOr(ruleFor(compareRule)), decides},
	},
	"pemba.v1.BackupService": {
		"ExportDocuments":  {RoleAdmin, nil, strict | clockAware},
		"RestoreDocuments": {RoleAdmin, nil, writes | clockAware},
	},
	"pemba.v1.ChangeService": {
		"ListChanges": {RoleRead, storeOr(ruleFor(filteredRule[*pembav1.ListChangesRequest])), 0},
		"PlanUndo":    {RoleRead, storeOr(ruleFor(selectionRule)), longRunning},
		"Undo":        {RoleWrite, storeOr(ruleFor(selectionRule)), writes},
	},
	"pemba.v1.ClusterService": {
		"Status":         {RoleRead, nil, 0},
		"Remove":         {RoleAdmin, nil, writes},
		"Promote":        {RoleAdmin, nil, writes},
		"Demote":         {RoleAdmin, nil, writes},
		"TransferLeader": {RoleAdmin, nil, writes},
		"Drain":          {RoleAdmin, nil, writes},
		"Join":           {RoleAdmin, nil, writes},
		"GetAutopilot":   {RoleRead, nil, 0},
		"SetAutopilot":   {RoleAdmin, nil, writes},
		"StateHash":      {RoleRead, nil, 0},
	},
	"pemba.v1.DocumentService": {
		"GetDocument":    {RoleRead, ruleFor(documentRule[documentRequest]), clockAware},
		"ListDocuments":  {RoleRead, ruleFor(listDocumentsRule), clockAware},
		"WriteDocument":  {RoleWrite, ruleFor(documentRule[documentRequest]), writes | clockAware},
		"DeleteDocument": {RoleWrite, ruleFor(documentRule[documentRequest]), writes | clockAware},
	},
	"pemba.v1.ExplainService": {
		"Explain": {RoleRead, ruleFor(checkRule[checkRequest]), decides | clockAware},
		"Expand":  {RoleRead, ruleFor(resourceRule), decides | clockAware},
	},
	"pemba.v1.KeyService": {
		"ListKeys": {RoleAdmin, nil, 0},
	},
	"pemba.v1.LookupService": {
		"LookupResources": {RoleCheck, ruleFor(lookupResourcesRule), decides | clockAware},
		"LookupSubjects":  {RoleCheck, ruleFor(lookupSubjectsRule), decides | clockAware},
	},
	"pemba.v1.MoveService": {
		"RenameRelations":   {RoleAdmin, ruleFor(schemaRule), writes},
		"MoveRelationships": {RoleWrite, nil, writes},
	},
	"pemba.v1.PermissionSetsService": {
		"ReadFollowed":  {RoleRead, storeOr(ruleFor(schemaRule)), clockAware},
		"WriteFollowed": {RoleAdmin, storeOr(ruleFor(writeFollowedRule)), writes | clockAware},
		"ListRows":      {RoleRead, storeOr(ruleFor(rowsRule)), servesSets | clockAware},
		"WatchRows":     {RoleRead, storeOr(ruleFor(rowsRule)), servesSets | watches | clockAware},
	},
	"pemba.v1.RevisionService": {
		"ResolveRevision": {RoleCheck, anyScope, 0},
	},
	"pemba.v1.SchemaService": {
		"WriteSchemaText": {RoleAdmin, ruleFor(schemaRule), writes | clockAware},
		"ReadSchemaText":  {RoleRead, ruleFor(schemaRule), clockAware},
	},
	"pemba.v1.StoreQueryService": {
		"Evaluate": {RoleCheck, ruleFor(storeRule), decides | clockAware},
		"Search":   {RoleCheck, ruleFor(storeRule), decides | clockAware},
	},
	"pemba.v1.StoreService": {
		"DescribeStore": {RoleRead, ruleFor(storeRule), clockAware},
		"ExplainCheck":  {RoleRead, ruleFor(storeRule), decides | clockAware},
		"WatchStore":    {RoleRead, ruleFor(storeRule), watches | clockAware},
		"WriteTuples":   {RoleWrite, ruleFor(storeRule), writes | noTimeout | paced | clockAware},
		"DeleteTuples":  {RoleWrite, ruleFor(storeRule), writes | longRunning | clockAware},
		"ImportStore":   {RoleAdmin, nil, writes | clockAware},
		"ImportModel":   {RoleAdmin, nil, writes | clockAware},
		"ImportChanges": {RoleAdmin, nil, writes | clockAware},
	},
	"pemba.v1.TransactionService": {
		"WriteTransaction":  {RoleWrite, ruleFor(transactionRule), writes | clockAware},
		"DeleteObject":      {RoleWrite, ruleFor(deleteObjectRule), writes | longRunning | clockAware},
		"ImportTransaction": {RoleAdmin, nil, writes},
		"ImportUpdates":     {RoleWrite, ruleFor(importUpdatesRule), writes | longRunning},
		"WriteBulk":         {RoleWrite, ruleFor(bulkRule), writes | noTimeout | paced},
	},
	"pemba.console.v1.AssertionService": {
		"ListAssertions":   {RoleRead, nil, 0},
		"SaveAssertions":   {RoleWrite, nil, writes},
		"DeleteAssertions": {RoleWrite, nil, writes},
		"RunAssertions":    {RoleRead, nil, decides},
	},
	"pemba.console.v1.BackupService": {
		"ListBackups":  {RoleAdmin, nil, 0},
		"TakeBackup":   {RoleAdmin, nil, writes},
		"VerifyBackup": {RoleAdmin, nil, strict},
	},
	"pemba.console.v1.HistoryService": {
		"ReadHistory": {RoleRead, ruleFor(resourceRule), 0},
	},
	"pemba.console.v1.ModelToolsService": {
		"DiagnoseModel":  {RoleRead, nil, 0},
		"ParseStoreFile": {RoleRead, nil, 0},
	},
	"pemba.console.v1.NodeService": {
		"ReadSeries":   {RoleRead, nil, 0},
		"DescribeNode": {RoleAdmin, nil, strict},
		"ReadSettings": {RoleAdmin, nil, 0},
		"ReadLog":      {RoleAdmin, nil, 0},
		"Profile":      {RoleAdmin, nil, strict},
		"Verify":       {RoleAdmin, nil, strict},
		"Compact":      {RoleAdmin, nil, writes},
	},
	"pemba.console.v1.SandboxService": {
		"StartSandbox":  {RoleRead, nil, 0},
		"RunSandbox":    {RoleRead, nil, 0},
		"CheckSandbox":  {RoleRead, nil, 0},
		"ImportSandbox": {RoleRead, nil, 0},
		"ExportSandbox": {RoleRead, nil, 0},
	},
	"pemba.console.v1.SchemaToolsService": {
		"DiagnoseSchema":   {RoleRead, nil, 0},
		"ReviewSchema":     {RoleRead, ruleFor(schemaRule), 0},
		"WriteSchema":      {RoleAdmin, nil, writes},
		"ListSchemas":      {RoleRead, ruleFor(schemaRule), 0},
		"ReadSchema":       {RoleRead, nil, 0},
		"DiffSchemas":      {RoleRead, nil, 0},
		"DescribeRelation": {RoleRead, nil, 0},
	},
	"pemba.portal.v1.AuditService": {
		"ListAuditRecords":   {RoleAdmin, nil, 0},
		"GetAuditRecord":     {RoleAdmin, nil, 0},
		"ExportAuditRecords": {RoleAdmin, nil, strict},
		"VerifyAudit":        {RoleAdmin, nil, strict},
		"ListAccessTo":       {RoleAdmin, nil, 0},
		"Explain":            {RoleAdmin, nil, strict},
		"GetActivity":        {RoleAdmin, nil, 0},
		"ListObjects":        {RoleAdmin, nil, 0},
	},
	"pemba.portal.v1.DiagramService": {
		"ListDiagrams":          {RoleAdmin, nil, 0},
		"CreateDiagram":         {RoleAdmin, nil, writes},
		"GetDiagram":            {RoleAdmin, nil, 0},
		"CheckOut":              {RoleAdmin, nil, writes},
		"Save":                  {RoleAdmin, nil, writes},
		"CheckIn":               {RoleAdmin, nil, writes},
		"ForceCheckIn":          {RoleAdmin, nil, writes},
		"WorkOffline":           {RoleAdmin, nil, writes},
		"Publish":               {RoleAdmin, nil, writes},
		"Unpublish":             {RoleAdmin, nil, writes},
		"DeleteDiagram":         {RoleAdmin, nil, writes},
		"SetAudience":           {RoleAdmin, nil, writes},
		"ListComments":          {RoleAdmin, nil, 0},
		"AddComment":            {RoleAdmin, nil, writes},
		"ListMyProcesses":       {RoleAdmin, nil, 0},
		"ListPublishedDiagrams": {RoleAdmin, nil, 0},
		"GetPermissionMatrix":   {RoleAdmin, nil, 0},
	},
	"pemba.portal.v1.FactorService": {
		"CompleteSignIn":       {RoleAdmin, nil, writes | anonymous | guessable},
		"ListMyFactors":        {RoleAdmin, nil, 0},
		"BeginMyFactor":        {RoleAdmin, nil, writes | anonymous | guessable},
		"AddMyFactor":          {RoleAdmin, nil, writes | anonymous | guessable},
		"RemoveMyFactor":       {RoleAdmin, nil, writes},
		"RenewMyRecoveryCodes": {RoleAdmin, nil, writes},
	},
	"pemba.portal.v1.GroupService": {
		"ListGroups":           {RoleAdmin, nil, 0},
		"GetGroup":             {RoleAdmin, nil, 0},
		"CreateGroup":          {RoleAdmin, nil, writes},
		"UpdateGroup":          {RoleAdmin, nil, writes},
		"DeleteGroup":          {RoleAdmin, nil, writes},
		"ChangeMembers":        {RoleAdmin, nil, writes},
		"PreviewMembers":       {RoleAdmin, nil, strict},
		"ListEffectiveMembers": {RoleAdmin, nil, 0},
		"ListUses":             {RoleAdmin, nil, 0},
		"ListJobTitles":        {RoleAdmin, nil, 0},
	},
	"pemba.portal.v1.MailService": {
		"GetMail":      {RoleAdmin, nil, 0},
		"SendTestMail": {RoleAdmin, nil, writes},
	},
	"pemba.portal.v1.OperatorService": {
		"CreateCompany":        {RoleAdmin, nil, writes},
		"ListCompanies":        {RoleAdmin, nil, 0},
		"CreateSubscription":   {RoleAdmin, nil, writes},
		"SetLicences":          {RoleAdmin, nil, writes},
		"SetDomain":            {RoleAdmin, nil, writes},
		"SetOperator":          {RoleAdmin, nil, writes},
		"ListOperators":        {RoleAdmin, nil, 0},
		"RecoverAdministrator": {RoleAdmin, nil, writes},
		"ReplaceSigningKeys":   {RoleAdmin, nil, writes},
	},
	"pemba.portal.v1.PeopleService": {
		"ListUsers":            {RoleAdmin, nil, 0},
		"GetUser":              {RoleAdmin, nil, 0},
		"CreateUser":           {RoleAdmin, nil, writes},
		"UpdateUser":           {RoleAdmin, nil, writes},
		"PreviewUpdate":        {RoleAdmin, nil, strict},
		"ActivateUser":         {RoleAdmin, nil, writes},
		"DeactivateUser":       {RoleAdmin, nil, writes},
		"PreviewDeactivation":  {RoleAdmin, nil, strict},
		"EraseUser":            {RoleAdmin, nil, writes},
		"ResendInvitation":     {RoleAdmin, nil, writes},
		"ImportUsers":          {RoleAdmin, nil, writes},
		"ReadUserFile":         {RoleAdmin, nil, 0},
		"ExportUsers":          {RoleAdmin, nil, strict},
		"ListUsersByRole":      {RoleAdmin, nil, 0},
		"GetUserAccess":        {RoleAdmin, nil, 0},
		"ListUserSessions":     {RoleAdmin, nil, 0},
		"EndUserSessions":      {RoleAdmin, nil, writes},
		"ListAdministrators":   {RoleAdmin, nil, 0},
		"IncludeAdministrator": {RoleAdmin, nil, writes},
		"RemoveAdministrator":  {RoleAdmin, nil, writes},
		"ResetUserFactors":     {RoleAdmin, nil, writes},
	},
	"pemba.portal.v1.ScimService": {
		"ListScimTokens":  {RoleAdmin, nil, 0},
		"CreateScimToken": {RoleAdmin, nil, writes},
		"RevokeScimToken": {RoleAdmin, nil, writes},
	},
	"pemba.portal.v1.SessionService": {
		"GetFirstRun":      {RoleAdmin, nil, anonymous},
		"CompleteFirstRun": {RoleAdmin, nil, writes | anonymous | guessable},
		"BeginFirstRun":    {RoleAdmin, nil, writes | anonymous | guessable},
		"BeginSignIn":      {RoleAdmin, nil, writes | anonymous | guessable},
		"SignIn":           {RoleAdmin, nil, writes | anonymous | guessable},
		"SignInWithKey":    {RoleAdmin, nil, writes | anonymous | guessable},
		"SignOut":          {RoleAdmin, nil, writes},
		"GetMe":            {RoleAdmin, nil, anyRole},
		"WatchChanges":     {RoleAdmin, nil, watches},
		"UpdateMe":         {RoleAdmin, nil, writes},
		"ChangePassword":   {RoleAdmin, nil, writes},
		"ListMySessions":   {RoleAdmin, nil, 0},
		"EndMySession":     {RoleAdmin, nil, writes},
		"CreateMyToken":    {RoleAdmin, nil, writes},
		"ListMyTokens":     {RoleAdmin, nil, 0},
		"RevokeMyToken":    {RoleAdmin, nil, writes},
		"RequestLink":      {RoleAdmin, nil, writes | anonymous | guessable},
		"InspectLink":      {RoleAdmin, nil, strict | anonymous | guessable},
		"RedeemLink":       {RoleAdmin, nil, writes | anonymous | guessable},
	},
	"pemba.portal.v1.SettingsService": {
		"GetPolicies":         {RoleAdmin, nil, 0},
		"SetPolicies":         {RoleAdmin, nil, writes},
		"ListAuthenticators":  {RoleAdmin, nil, 0},
		"SaveAuthenticator":   {RoleAdmin, nil, writes},
		"DeleteAuthenticator": {RoleAdmin, nil, writes},
		"ListDomains":         {RoleAdmin, nil, 0},
		"ProveDomain":         {RoleAdmin, nil, writes},
		"ReleaseDomain":       {RoleAdmin, nil, writes},
		"ListClients":         {RoleAdmin, nil, 0},
		"SaveClient":          {RoleAdmin, nil, writes},
		"DeleteClient":        {RoleAdmin, nil, writes},
	},
	"pemba.portal.v1.SubscriptionService": {
		"ListSubscriptions":      {RoleAdmin, nil, 0},
		"GetSubscription":        {RoleAdmin, nil, 0},
		"ListSubscriptionUsers":  {RoleAdmin, nil, 0},
		"SearchPool":             {RoleAdmin, nil, 0},
		"IncludeUsers":           {RoleAdmin, nil, writes},
		"CreateSubscriptionUser": {RoleAdmin, nil, writes},
		"SetSubscriptionRole":    {RoleAdmin, nil, writes},
		"RemoveSubscriptionUser": {RoleAdmin, nil, writes},
		"PreviewRemoval":         {RoleAdmin, nil, strict},
		"SetSwitches":            {RoleAdmin, nil, writes},
	},
	"pemba.portal.v1.WorkspaceService": {
		"ListWorkspaces":           {RoleAdmin, nil, 0},
		"ListMyWorkspaces":         {RoleAdmin, nil, 0},
		"CreateWorkspace":          {RoleAdmin, nil, writes},
		"GetWorkspace":             {RoleAdmin, nil, 0},
		"UpdateWorkspace":          {RoleAdmin, nil, writes},
		"DeleteWorkspace":          {RoleAdmin, nil, writes},
		"PreviewWorkspaceDeletion": {RoleAdmin, nil, strict},
		"ListAccess":               {RoleAdmin, nil, 0},
		"SearchCandidates":         {RoleAdmin, nil, 0},
		"ChangeAccess":             {RoleAdmin, nil, writes},
		"PreviewAccess":            {RoleAdmin, nil, strict},
		"SetOwner":                 {RoleAdmin, nil, writes},
		"ListWorkspaceActivity":    {RoleAdmin, nil, 0},
	},
	"grpc.health.v1.Health": {
		"Check": {RoleNone, nil, 0},
		"List":  {RoleNone, nil, 0},
		"Watch": {RoleNone, nil, watches},
	},
	"grpc.reflection.v1.ServerReflection": {
		"ServerReflectionInfo": {RoleNone, nil, 0},
	},
	"grpc.reflection.v1alpha.ServerReflection": {
		"ServerReflectionInfo": {RoleNone, nil, 0},
	},
})
