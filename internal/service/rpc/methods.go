package rpc

import (
	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
)

// Policy is what the interceptors enforce for one RPC.
type Policy struct {
	Role  Role      // of a key; the portal's handlers authorize people themselves
	Scope scopeRule // nil refuses keys that have a scope
	flags MethodFlag
}

// MethodFlag is a property of an RPC.
type MethodFlag uint32

const (
	Writes          MethodFlag = 1 << iota // changes state, so it is logged and refuses unknown fields that could restrain it
	Strict                                 // is logged like a write, and likewise refuses misspelled JSON fields
	Decides                                // evaluates permissions, so it fails on a stale or incomplete copy
	Checks                                 // only checks, so it usually needs little memory and is the last to be refused
	ServesSets                             // feeds copies of permissions, so it is UNAVAILABLE on a stale copy
	Watches                                // counts against Limits.Watches, and lasts until the server drains
	LongRunning                            // is admitted as a unary call, even if it reports progress, but has the timeout of streams
	NoTimeout                              // lasts as long as its input
	Paced                                  // waits for the key's rate, because a client cannot repeat one message
	Anonymous                              // precedes a session
	Guessable                              // could be used to guess secrets, so it is limited per address
	AnyRole                                // accepts keys of every role
	ClockAware                             // see core.Call.ClockAware
	LargePages                             // streams messages of megabytes, so it reserves memory first
	Diagnoses                              // helps to find the cause of a memory shortage, so it is served during one
	AwaitsSource                           // is a write whose plan depends on what a source has written, so it waits for that source's token
	ReportsProgress                        // streams its progress, although it writes nothing
	ReadsData                              // returns relationships, tuples or documents, so it fails during a restore
	HasDryRun                              // is a write whose request has dry_run, for which the role read suffices
	Lists                                  // builds its results for this call and never changes them, so they need no copy within the process

	// The headers that select data. CheckSelectors enforces these traits.

	TakesStore     // honors Pemba-Store
	TakesAt        // honors Pemba-At
	TakesIDPrefix  // honors Pemba-Id-Prefix
	TakesWhere     // honors Pemba-Where
	TakesIfVersion // honors Pemba-If-Version
	ChangesMatches // can change all that match a filter, so it must not ignore Pemba-Limit
)

// Has reports whether the RPC has any of the traits.
func (p Policy) Has(t MethodFlag) bool { return p.flags&t != 0 }

// PolicyOf returns the row of a method. A service that an embedding program adds requires admin,
// and interprets headers itself.
func PolicyOf(method string) Policy {
	if p, ok := Policies[method]; ok {
		return p
	}
	return Policy{RoleAdmin, nil, Writes | TakesStore | TakesAt | TakesIDPrefix | TakesWhere | TakesIfVersion}
}

func byFullMethod(services map[string]map[string]Policy) map[string]Policy {
	all := map[string]Policy{}
	for service, methods := range services {
		for name, p := range methods {
			all["/"+service+"/"+name] = p
		}
	}
	return all
}

// Policies has a row for every RPC. Scope rules see only the request: handlers narrow schemas and
// lists of stores, and call backend.MayReveal before they show traces, trees or sets.
var Policies = byFullMethod(map[string]map[string]Policy{
	"authzed.api.v1.ExperimentalService": {
		"BulkImportRelationships":                   {RoleWrite, ruleFor(importRule), Writes | Paced},
		"BulkExportRelationships":                   {RoleRead, ruleFor(exportRule), ClockAware | LargePages | ReadsData},
		"BulkCheckPermission":                       {RoleCheck, ruleFor(bulkCheckRule[*v1.BulkCheckPermissionRequestItem]), Decides | Checks | ClockAware},
		"ExperimentalReflectSchema":                 {RoleRead, ruleFor(schemaRule), 0},
		"ExperimentalComputablePermissions":         {RoleRead, ruleFor(definitionRule), 0},
		"ExperimentalDependentRelations":            {RoleRead, ruleFor(definitionRule), 0},
		"ExperimentalDiffSchema":                    {RoleRead, ruleFor(schemaRule), 0},
		"ExperimentalRegisterRelationshipCounter":   {RoleWrite, nil, Writes},
		"ExperimentalCountRelationships":            {RoleRead, nil, ReadsData},
		"ExperimentalUnregisterRelationshipCounter": {RoleWrite, nil, Writes},
	},
	"authzed.api.v1.PermissionsService": {
		"ReadRelationships":       {RoleRead, ruleFor(readRule), ClockAware | ReadsData | Lists},
		"WriteRelationships":      {RoleWrite, ruleFor(writeRule), Writes | ClockAware},
		"DeleteRelationships":     {RoleWrite, ruleFor(deleteRule), Writes | LongRunning | ClockAware | ChangesMatches},
		"CheckPermission":         {RoleCheck, ruleFor(checkRule[*v1.CheckPermissionRequest]), Decides | Checks | ClockAware},
		"CheckBulkPermissions":    {RoleCheck, ruleFor(bulkCheckRule[*v1.CheckBulkPermissionsRequestItem]), Decides | Checks | ClockAware},
		"ExpandPermissionTree":    {RoleRead, ruleFor(resourceRule), Decides | ClockAware},
		"LookupResources":         {RoleCheck, ruleFor(lookupResourcesRule), Decides | ClockAware | TakesIDPrefix | Lists},
		"LookupSubjects":          {RoleCheck, ruleFor(lookupSubjectsRule), Decides | ClockAware | TakesIDPrefix | Lists},
		"ImportBulkRelationships": {RoleWrite, ruleFor(importRule), Writes | Paced},
		"ExportBulkRelationships": {RoleRead, ruleFor(exportRule), ClockAware | LargePages | ReadsData},
	},
	"authzed.api.v1.SchemaService": {
		"ReadSchema":            {RoleRead, ruleFor(schemaRule), ClockAware},
		"WriteSchema":           {RoleAdmin, ruleFor(schemaRule), Writes | ClockAware},
		"ReflectSchema":         {RoleRead, ruleFor(schemaRule), ClockAware},
		"ComputablePermissions": {RoleRead, ruleFor(definitionRule), ClockAware},
		"DependentRelations":    {RoleRead, ruleFor(definitionRule), ClockAware},
		"DiffSchema":            {RoleRead, ruleFor(schemaRule), ClockAware},
	},
	"authzed.api.v1.WatchService": {
		"Watch": {RoleRead, ruleFor(watchRule), Watches | ClockAware},
	},
	"authzed.api.materialize.v0.RelationshipsService": {
		"ExperimentalCountRelationshipsByFilter": {RoleRead, ruleFor(readRule), ReadsData},
	},
	"authzed.api.materialize.v0.RoaringLookupResourcesService": {
		"ExperimentalRoaringLookupResources": {RoleCheck, ruleFor(lookupResourcesRule), Decides | TakesIDPrefix},
	},
	"authzed.api.materialize.v0.WatchPermissionsService": {
		"WatchPermissions": {RoleRead, ruleFor(watchPermissionsRule), ServesSets | Watches},
	},
	"authzed.api.materialize.v0.WatchPermissionSetsService": {
		"WatchPermissionSets":    {RoleRead, ruleFor(schemaRule), ServesSets | Watches},
		"LookupPermissionSets":   {RoleRead, ruleFor(schemaRule), ServesSets},
		"DownloadPermissionSets": {RoleRead, nil, 0},
	},
	"openfga.v1.OpenFGAService": {
		"Read":                    {RoleRead, ruleFor(storeRule), ClockAware | TakesAt | ReadsData},
		"Write":                   {RoleWrite, ruleFor(storeRule), Writes | ClockAware},
		"Check":                   {RoleCheck, ruleFor(storeRule), Decides | Checks | ClockAware | TakesAt},
		"BatchCheck":              {RoleCheck, ruleFor(storeRule), Decides | Checks | ClockAware | TakesAt},
		"Expand":                  {RoleRead, ruleFor(storeRule), Decides | ClockAware | TakesAt},
		"ReadAuthorizationModels": {RoleRead, ruleFor(storeRule), ClockAware | TakesAt},
		"ReadAuthorizationModel":  {RoleRead, ruleFor(storeRule), ClockAware | TakesAt},
		"WriteAuthorizationModel": {RoleAdmin, ruleFor(storeRule), Writes | ClockAware | TakesIfVersion},
		"WriteAssertions":         {RoleWrite, ruleFor(storeRule), Writes | ClockAware},
		"ReadAssertions":          {RoleRead, ruleFor(storeRule), ClockAware | TakesAt},
		"ReadChanges":             {RoleRead, ruleFor(storeRule), ClockAware | ReadsData},
		"CreateStore":             {RoleAdmin, nil, Writes | ClockAware},
		"UpdateStore":             {RoleAdmin, ruleFor(storeRule), Writes | ClockAware},
		"DeleteStore":             {RoleAdmin, ruleFor(storeRule), Writes | ClockAware},
		"GetStore":                {RoleRead, ruleFor(storeRule), ClockAware},
		"ListStores":              {RoleRead, anyScope, ClockAware},
		"StreamedListObjects":     {RoleCheck, ruleFor(storeRule), Decides | ClockAware | TakesAt | TakesWhere | Lists},
		"ListObjects":             {RoleCheck, ruleFor(storeRule), Decides | ClockAware | TakesAt | TakesWhere | Lists},
		"ListUsers":               {RoleCheck, ruleFor(storeRule), Decides | ClockAware | TakesAt | Lists},
	},
	"pemba.v1.AccessService": {
		"CompareAccess": {RoleRead, storeOr(ruleFor(compareRule)), Decides | ReportsProgress},
		"PlanWrite":     {RoleRead, ruleFor(planWriteRule), LongRunning | ReadsData | TakesStore},
	},
	"pemba.v1.BackupService": {
		"ExportDocuments":  {RoleAdmin, nil, Strict | ClockAware},
		"RestoreDocuments": {RoleAdmin, nil, Writes | ClockAware},
	},
	"pemba.v1.ChangeService": {
		"ListChanges": {RoleRead, storeOr(ruleFor(listChangesRule)), 0},
		"FindChange":  {RoleRead, anyScope, LongRunning | ClockAware},                      // it returns only revision numbers
		"EndChange":   {RoleWrite, ruleFor(schemaRule), Writes | LongRunning | ClockAware}, // it affects only the caller's runs
		"PlanUndo":    {RoleRead, storeOr(ruleFor(selectionRule)), LongRunning},
		"Undo":        {RoleWrite, storeOr(ruleFor(selectionRule)), Writes | ChangesMatches},
	},
	"pemba.v1.ClusterService": {
		"Status":         {RoleRead, nil, Diagnoses},
		"Remove":         {RoleAdmin, nil, Writes},
		"Promote":        {RoleAdmin, nil, Writes},
		"Demote":         {RoleAdmin, nil, Writes},
		"TransferLeader": {RoleAdmin, nil, Writes},
		"Drain":          {RoleAdmin, nil, Writes},
		"Join":           {RoleAdmin, nil, Writes},
		"GetAutopilot":   {RoleRead, nil, 0},
		"SetAutopilot":   {RoleAdmin, nil, Writes},
		"StateHash":      {RoleRead, nil, Diagnoses},
	},
	"pemba.v1.ContextualService": {
		"CheckPermission":      {RoleCheck, withContextual(checkRule[checkRequest]), Decides | Checks | ClockAware},
		"CheckBulkPermissions": {RoleCheck, withContextual(bulkCheckRule[*v1.CheckBulkPermissionsRequestItem]), Decides | Checks | ClockAware},
		"LookupResources":      {RoleCheck, withContextual(lookupResourcesRule), Decides | ClockAware | TakesIDPrefix | Lists},
		"LookupSubjects":       {RoleCheck, withContextual(lookupSubjectsRule), Decides | ClockAware | TakesIDPrefix | Lists},
		"Explain":              {RoleRead, withContextual(checkRule[checkRequest]), Decides | ClockAware},
	},
	"pemba.v1.DocumentService": {
		"GetDocument":    {RoleRead, ruleFor(documentRule[documentRequest]), ClockAware | ReadsData},
		"ListDocuments":  {RoleRead, ruleFor(listDocumentsRule), ClockAware | ReadsData},
		"WriteDocument":  {RoleWrite, ruleFor(documentRule[documentRequest]), Writes | ClockAware},
		"DeleteDocument": {RoleWrite, ruleFor(documentRule[documentRequest]), Writes | ClockAware},
	},
	"pemba.v1.ExplainService": {
		"Explain": {RoleRead, ruleFor(checkRule[checkRequest]), Decides | ClockAware},
		"Expand":  {RoleRead, ruleFor(resourceRule), Decides | ClockAware},
	},
	"pemba.v1.KeyService": {
		"ListKeys": {RoleAdmin, nil, Diagnoses},
	},
	"pemba.v1.LookupService": {
		"LookupResourcesWhere": {RoleCheck, withContextual(lookupWhereRule), Decides | ClockAware | TakesIDPrefix | Lists},
		"LookupResources":      {RoleCheck, ruleFor(lookupResourcesRule), Decides | ClockAware | TakesIDPrefix | Lists},
		"LookupSubjects":       {RoleCheck, ruleFor(lookupSubjectsRule), Decides | ClockAware | TakesIDPrefix | Lists},
	},
	"pemba.v1.MoveService": {
		"RenameRelations":   {RoleAdmin, ruleFor(schemaRule), Writes},
		"MoveRelationships": {RoleWrite, nil, Writes | ChangesMatches},
	},
	"pemba.v1.PermissionSetsService": {
		"ReadFollowed":  {RoleRead, storeOr(ruleFor(schemaRule)), ClockAware},
		"WriteFollowed": {RoleAdmin, storeOr(ruleFor(writeFollowedRule)), Writes | ClockAware},
		"ListRows":      {RoleRead, storeOr(ruleFor(rowsRule)), ServesSets | ClockAware},
		"WatchRows":     {RoleRead, storeOr(ruleFor(rowsRule)), ServesSets | Watches | ClockAware},
	},
	"pemba.v1.RevisionService": {
		"ResolveRevision": {RoleCheck, anyScope, TakesIDPrefix}, // it returns no ids, and `pemba lookup-resources --at` sends the prefix
	},
	"pemba.v1.SchemaService": {
		"WriteSchemaText": {RoleAdmin, ruleFor(schemaRule), Writes | ClockAware},
		"ReadSchemaText":  {RoleRead, ruleFor(schemaRule), ClockAware},
	},
	"pemba.v1.StoreQueryService": {
		"Evaluate": {RoleCheck, ruleFor(storeRule), Decides | Checks | ClockAware | TakesAt},
		"Search":   {RoleCheck, ruleFor(storeRule), Decides | ClockAware | TakesAt | Lists},
		"Expand":   {RoleRead, ruleFor(storeRule), Decides | ClockAware | TakesAt},
	},
	"pemba.v1.StoreService": {
		"DescribeStore":      {RoleRead, ruleFor(storeRule), ClockAware},
		"ExplainCheck":       {RoleRead, ruleFor(storeRule), Decides | ClockAware | TakesAt},
		"WatchAll":           {RoleRead, nil, Watches | ClockAware},
		"WatchStore":         {RoleRead, ruleFor(storeRule), Watches | ClockAware},
		"WriteTuples":        {RoleWrite, ruleFor(storeRule), Writes | NoTimeout | Paced | ClockAware},
		"ReplaceTuples":      {RoleWrite, ruleFor(storeRule), Writes | LongRunning | ClockAware | ChangesMatches | HasDryRun},
		"DeleteTuples":       {RoleWrite, ruleFor(storeRule), Writes | LongRunning | ClockAware | ChangesMatches | HasDryRun},
		"StreamDeleteTuples": {RoleWrite, ruleFor(storeRule), Writes | LongRunning | ClockAware | ChangesMatches | HasDryRun},
		"WriteSourceRound":   {RoleWrite, ruleFor(sourceRoundRule), Writes | ClockAware | ChangesMatches},
		"WriteSourceBulk":    {RoleWrite, ruleFor(sourceBulkRule), Writes | NoTimeout | Paced | ClockAware},
		"ImportStore":        {RoleAdmin, nil, Writes | ClockAware},
		"ImportModel":        {RoleAdmin, nil, Writes | ClockAware},
		"ImportChanges":      {RoleAdmin, nil, Writes | ClockAware},

		"DeleteTuplesCascade":       {RoleWrite, ruleFor(storeRule), Writes | LongRunning | ClockAware | ChangesMatches | AwaitsSource | HasDryRun},
		"StreamDeleteTuplesCascade": {RoleWrite, ruleFor(storeRule), Writes | NoTimeout | ClockAware | ChangesMatches | AwaitsSource | HasDryRun},
		"DeleteTuplesWithin":        {RoleWrite, ruleFor(storeRule), Writes | NoTimeout | ClockAware | ChangesMatches | AwaitsSource | HasDryRun},
		"ReadTuplesCascade":         {RoleRead, ruleFor(storeRule), ReadsData | ClockAware},
	},
	"pemba.v1.SuspensionService": {
		"ListSuspensions": {RoleRead, storeOr(ruleFor(schemaRule)), ClockAware},
		"EndSuspension":   {RoleAdmin, nil, Writes | ClockAware},
	},
	"pemba.v1.TransactionService": {
		"WriteTransaction":  {RoleWrite, ruleFor(transactionRule), Writes | ClockAware | ChangesMatches},
		"DeleteCascade":     {RoleWrite, ruleFor(deleteCascadeRule), Writes | NoTimeout | ChangesMatches | HasDryRun},
		"DeleteWithin":      {RoleWrite, ruleFor(deleteWithinRule), Writes | NoTimeout | ChangesMatches | HasDryRun},
		"ReadCascade":       {RoleRead, ruleFor(readCascadeRule), ReadsData},
		"DeleteMatching":    {RoleWrite, ruleFor(deleteMatchingRule), Writes | LongRunning | ClockAware | ChangesMatches | TakesStore},
		"DeleteObject":      {RoleWrite, ruleFor(deleteObjectRule), Writes | LongRunning | ClockAware | ChangesMatches | TakesStore},
		"ImportTransaction": {RoleAdmin, nil, Writes},
		"ImportUpdates":     {RoleWrite, ruleFor(importUpdatesRule), Writes | LongRunning},
		"WriteBulk":         {RoleWrite, ruleFor(bulkRule), Writes | NoTimeout | Paced | ChangesMatches | TakesStore},

		"ReplaceRelationships": {RoleWrite, ruleFor(replaceRule), Writes | NoTimeout | Paced | ChangesMatches | TakesStore},
		"PlanReplacement":      {RoleRead, ruleFor(replaceRule), NoTimeout | Paced | TakesStore},
	},
	"pemba.console.v1.AssertionService": {
		"ListAssertions":   {RoleRead, nil, 0},
		"SaveAssertions":   {RoleWrite, nil, Writes},
		"DeleteAssertions": {RoleWrite, nil, Writes},
		"RunAssertions":    {RoleRead, nil, Decides},
	},
	"pemba.console.v1.BackupService": {
		"ListBackups":  {RoleAdmin, nil, 0},
		"TakeBackup":   {RoleAdmin, nil, Writes},
		"VerifyBackup": {RoleAdmin, nil, Strict | ReportsProgress},
	},
	"pemba.console.v1.HistoryService": {
		"ReadHistory": {RoleRead, ruleFor(resourceRule), ReadsData},
	},
	"pemba.console.v1.ModelToolsService": {
		"DiagnoseModel":  {RoleRead, nil, 0},
		"ParseStoreFile": {RoleRead, nil, 0},
	},
	"pemba.console.v1.NodeService": {
		"ReadSeries":   {RoleRead, nil, Diagnoses},
		"DescribeNode": {RoleAdmin, nil, Strict | Diagnoses},
		"ReadSettings": {RoleAdmin, nil, Diagnoses},
		"ReadLog":      {RoleAdmin, nil, Diagnoses},
		"Profile":      {RoleAdmin, nil, Strict | Diagnoses},
		"Verify":       {RoleAdmin, nil, Strict},
		"Compact":      {RoleAdmin, nil, Writes},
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
		"WriteSchema":      {RoleAdmin, nil, Writes},
		"ListSchemas":      {RoleRead, storeOr(ruleFor(schemaRule)), 0},
		"ReadSchema":       {RoleRead, nil, 0},
		"DiffSchemas":      {RoleRead, nil, 0},
		"DescribeRelation": {RoleRead, nil, 0},
	},
	"pemba.portal.v1.AuditService": {
		"ListAuditRecords":   {RoleAdmin, nil, 0},
		"GetAuditRecord":     {RoleAdmin, nil, 0},
		"ExportAuditRecords": {RoleAdmin, nil, Strict},
		"VerifyAudit":        {RoleAdmin, nil, Strict},
		"ListAccessTo":       {RoleAdmin, nil, 0},
		"ExportAccess":       {RoleAdmin, nil, Strict},
		"Explain":            {RoleAdmin, nil, Strict},
		"GetActivity":        {RoleAdmin, nil, 0},
		"ListObjects":        {RoleAdmin, nil, 0},
	},
	"pemba.portal.v1.DiagramService": {
		"ListDiagrams":          {RoleAdmin, nil, 0},
		"CreateDiagram":         {RoleAdmin, nil, Writes},
		"GetDiagram":            {RoleAdmin, nil, 0},
		"CheckOut":              {RoleAdmin, nil, Writes},
		"Save":                  {RoleAdmin, nil, Writes},
		"CheckIn":               {RoleAdmin, nil, Writes},
		"ForceCheckIn":          {RoleAdmin, nil, Writes},
		"WorkOffline":           {RoleAdmin, nil, Writes},
		"Publish":               {RoleAdmin, nil, Writes},
		"Unpublish":             {RoleAdmin, nil, Writes},
		"DeleteDiagram":         {RoleAdmin, nil, Writes},
		"SetAudience":           {RoleAdmin, nil, Writes},
		"ListComments":          {RoleAdmin, nil, 0},
		"AddComment":            {RoleAdmin, nil, Writes},
		"ListMyProcesses":       {RoleAdmin, nil, 0},
		"ListPublishedDiagrams": {RoleAdmin, nil, 0},
		"GetPermissionMatrix":   {RoleAdmin, nil, 0},
	},
	"pemba.portal.v1.FactorService": {
		"CompleteSignIn":       {RoleAdmin, nil, Writes | Anonymous | Guessable},
		"ListMyFactors":        {RoleAdmin, nil, 0},
		"BeginMyFactor":        {RoleAdmin, nil, Writes | Anonymous | Guessable},
		"AddMyFactor":          {RoleAdmin, nil, Writes | Anonymous | Guessable},
		"RemoveMyFactor":       {RoleAdmin, nil, Writes},
		"RenewMyRecoveryCodes": {RoleAdmin, nil, Writes},
	},
	"pemba.portal.v1.GroupService": {
		"ListGroups":           {RoleAdmin, nil, 0},
		"GetGroup":             {RoleAdmin, nil, 0},
		"CreateGroup":          {RoleAdmin, nil, Writes},
		"UpdateGroup":          {RoleAdmin, nil, Writes},
		"DeleteGroup":          {RoleAdmin, nil, Writes},
		"ChangeMembers":        {RoleAdmin, nil, Writes},
		"PreviewMembers":       {RoleAdmin, nil, Strict},
		"ListEffectiveMembers": {RoleAdmin, nil, 0},
		"ListUses":             {RoleAdmin, nil, 0},
		"ListJobTitles":        {RoleAdmin, nil, 0},
	},
	"pemba.portal.v1.MailService": {
		"GetMail":      {RoleAdmin, nil, 0},
		"SendTestMail": {RoleAdmin, nil, Writes},
	},
	"pemba.portal.v1.OperatorService": {
		"CreateCompany":        {RoleAdmin, nil, Writes},
		"ListCompanies":        {RoleAdmin, nil, 0},
		"CreateSubscription":   {RoleAdmin, nil, Writes},
		"EndSubscription":      {RoleAdmin, nil, Writes},
		"ResumeSubscription":   {RoleAdmin, nil, Writes},
		"SetLicences":          {RoleAdmin, nil, Writes},
		"SetDomain":            {RoleAdmin, nil, Writes},
		"SetOperator":          {RoleAdmin, nil, Writes},
		"ListOperators":        {RoleAdmin, nil, 0},
		"RecoverAdministrator": {RoleAdmin, nil, Writes},
		"ReplaceSigningKeys":   {RoleAdmin, nil, Writes},
	},
	"pemba.portal.v1.PeopleService": {
		"ListUsers":            {RoleAdmin, nil, 0},
		"GetUser":              {RoleAdmin, nil, 0},
		"CreateUser":           {RoleAdmin, nil, Writes},
		"UpdateUser":           {RoleAdmin, nil, Writes},
		"PreviewUpdate":        {RoleAdmin, nil, Strict},
		"ActivateUser":         {RoleAdmin, nil, Writes},
		"DeactivateUser":       {RoleAdmin, nil, Writes},
		"PreviewDeactivation":  {RoleAdmin, nil, Strict},
		"EraseUser":            {RoleAdmin, nil, Writes},
		"ResendInvitation":     {RoleAdmin, nil, Writes},
		"ResetUserPassword":    {RoleAdmin, nil, Writes},
		"ImportUsers":          {RoleAdmin, nil, Writes},
		"ReadUserFile":         {RoleAdmin, nil, 0},
		"ExportUsers":          {RoleAdmin, nil, Strict},
		"ListUsersByRole":      {RoleAdmin, nil, 0},
		"GetUserAccess":        {RoleAdmin, nil, 0},
		"ListUserSessions":     {RoleAdmin, nil, 0},
		"EndUserSessions":      {RoleAdmin, nil, Writes},
		"ListAdministrators":   {RoleAdmin, nil, 0},
		"IncludeAdministrator": {RoleAdmin, nil, Writes},
		"RemoveAdministrator":  {RoleAdmin, nil, Writes},
		"ResetUserFactors":     {RoleAdmin, nil, Writes},
		"UnlinkUser":           {RoleAdmin, nil, Writes},
	},
	"pemba.portal.v1.ScimService": {
		"ListScimTokens":  {RoleAdmin, nil, 0},
		"CreateScimToken": {RoleAdmin, nil, Writes},
		"RevokeScimToken": {RoleAdmin, nil, Writes},
	},
	"pemba.portal.v1.SessionService": {
		"GetFirstRun":      {RoleAdmin, nil, Anonymous},
		"CompleteFirstRun": {RoleAdmin, nil, Writes | Anonymous | Guessable},
		"BeginFirstRun":    {RoleAdmin, nil, Writes | Anonymous | Guessable},
		"BeginSignIn":      {RoleAdmin, nil, Writes | Anonymous | Guessable},
		"SignIn":           {RoleAdmin, nil, Writes | Anonymous | Guessable},
		"SignInWithKey":    {RoleAdmin, nil, Writes | Anonymous | Guessable},
		"SignOut":          {RoleAdmin, nil, Writes},
		"GetMe":            {RoleAdmin, nil, AnyRole},
		"WatchChanges":     {RoleAdmin, nil, Watches},
		"UpdateMe":         {RoleAdmin, nil, Writes},
		"ChangePassword":   {RoleAdmin, nil, Writes},
		"ListMySessions":   {RoleAdmin, nil, 0},
		"EndMySession":     {RoleAdmin, nil, Writes},
		"CreateMyToken":    {RoleAdmin, nil, Writes},
		"ListMyTokens":     {RoleAdmin, nil, 0},
		"RevokeMyToken":    {RoleAdmin, nil, Writes},
		"RequestLink":      {RoleAdmin, nil, Writes | Anonymous | Guessable},
		"InspectLink":      {RoleAdmin, nil, Strict | Anonymous | Guessable},
		"RedeemLink":       {RoleAdmin, nil, Writes | Anonymous | Guessable},
	},
	"pemba.portal.v1.SettingsService": {
		"GetPolicies":         {RoleAdmin, nil, 0},
		"SetPolicies":         {RoleAdmin, nil, Writes},
		"ListAuthenticators":  {RoleAdmin, nil, 0},
		"SaveAuthenticator":   {RoleAdmin, nil, Writes},
		"DeleteAuthenticator": {RoleAdmin, nil, Writes},
		"ListDomains":         {RoleAdmin, nil, 0},
		"ProveDomain":         {RoleAdmin, nil, Writes},
		"ReleaseDomain":       {RoleAdmin, nil, Writes},
		"ListClients":         {RoleAdmin, nil, 0},
		"SaveClient":          {RoleAdmin, nil, Writes},
		"DeleteClient":        {RoleAdmin, nil, Writes},
	},
	"pemba.portal.v1.SubscriptionService": {
		"ListSubscriptions":       {RoleAdmin, nil, 0},
		"GetSubscription":         {RoleAdmin, nil, 0},
		"ListRetainedRoles":       {RoleAdmin, nil, 0},
		"ListSubscriptionUsers":   {RoleAdmin, nil, 0},
		"SearchPool":              {RoleAdmin, nil, 0},
		"IncludeUsers":            {RoleAdmin, nil, Writes},
		"CreateSubscriptionUser":  {RoleAdmin, nil, Writes},
		"SetSubscriptionRole":     {RoleAdmin, nil, Writes},
		"RemoveSubscriptionUser":  {RoleAdmin, nil, Writes},
		"PreviewInclusion":        {RoleAdmin, nil, Strict},
		"PreviewRemoval":          {RoleAdmin, nil, Strict},
		"PreviewSubscriptionRole": {RoleAdmin, nil, Strict},
		"SetSwitches":             {RoleAdmin, nil, Writes},
	},
	"pemba.portal.v1.WorkspaceService": {
		"ListWorkspaces":           {RoleAdmin, nil, 0},
		"ListMyWorkspaces":         {RoleAdmin, nil, 0},
		"CreateWorkspace":          {RoleAdmin, nil, Writes},
		"GetWorkspace":             {RoleAdmin, nil, 0},
		"UpdateWorkspace":          {RoleAdmin, nil, Writes},
		"DeleteWorkspace":          {RoleAdmin, nil, Writes},
		"PreviewWorkspaceDeletion": {RoleAdmin, nil, Strict},
		"ListAccess":               {RoleAdmin, nil, 0},
		"SearchCandidates":         {RoleAdmin, nil, 0},
		"ChangeAccess":             {RoleAdmin, nil, Writes},
		"PreviewAccess":            {RoleAdmin, nil, Strict},
		"SetOwner":                 {RoleAdmin, nil, Writes},
		"ListWorkspaceActivity":    {RoleAdmin, nil, 0},
	},
	"grpc.health.v1.Health": {
		"Check": {RoleNone, nil, 0},
		"List":  {RoleNone, nil, 0},
		"Watch": {RoleNone, nil, Watches},
	},
	"grpc.reflection.v1.ServerReflection": {
		"ServerReflectionInfo": {RoleNone, nil, 0},
	},
	"grpc.reflection.v1alpha.ServerReflection": {
		"ServerReflectionInfo": {RoleNone, nil, 0},
	},
})
