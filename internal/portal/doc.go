// Package portal is the Customer Portal, an application of the engine: the people of
// companies, their subscriptions, workspaces, diagrams and groups, the audit log,
// accounts and sessions.
//
// All data is relationships under the portal's own schema (schema.zed) and documents
// stored beside them. Both change only through guarded transactions: the permission that
// allows an action is evaluated at the same revision at which the action is written. Only
// the engine decides what a person may do; no authorization rule is written in Go.
//
// The package implements the gRPC services of pemba.portal.v1, and reports a broken rule as a
// *Error, to which the server assigns a status code. It does not know how the log works, or
// where it is stored. Its only clock is Config.Now.
//
// # Rules
//
// "Rule 18" in a comment, and the "18" in ruleViolation("18", …), are numbers in the list under
// "Rules" in docs/portal/overview.md. Clients get the number with the error.
//
// # Reading order
//
// portal.go opens the portal. The prefix of any other file names its part:
//
//	view          the state at one revision: the caller, documents, names and searchable lists
//	action        every change: plan on a view, guard, record, propose, and plan again after a conflict
//	operator      the installation, companies, their purchases, and the clients of services
//	people        a company's users, administrators and addresses
//	group         groups and job titles
//	subscription  who is included in a service; every change of that passes subscription_license.go
//	workspace     models and projects, and their roles
//	diagram       their content
//	leaver        what happens to the roles and data of those who leave
//	report        lost and remaining access
//	import, scim  users from files and directories
//	signin        authentication
//	credential    passwords, factors, sessions, tokens and links, and their revocation
//	audit, mail   records and notifications
//	upgrade       the schemas and documents of earlier releases
//
// Read view.go and action.go first. The parts are not layers: removing a user from a group can
// free a license, end roles and need a new owner, all in one transaction. So people, group,
// subscription, workspace and leaver call each other. What needs no view is a package below this
// directory: browser, idp, mail, mfa, scim, session, sso and userstatus. internal/e2e tests them
// together through a server.
package portal
