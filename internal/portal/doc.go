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
//
// Read view.go and action.go first. The parts are not layers: removing a user from a group can
// free a license, end roles and need a new owner, all in one transaction. So people, group,
// subscription, workspace and leaver call each other. What needs no view is a package below this
// directory.
package portal
