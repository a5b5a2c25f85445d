// Package modeler is a small portal of a service, "Modeler Services": it shows how a
// service stands on Pemba.
//
// People sign in through Pemba's identity provider (signin.go: OpenID Connect, code
// and PKCE, as any library does it). Which models they may read is one lookup, and
// what they may do with a diagram is one bulk check over authzed.api.v1, with the key of
// the service (pemba.go). What they do is done as themselves, with their token, by the
// portal's API (pemba_storage.go): Pemba evaluates their rights at the revision of the
// change, so that a user who was demoted a moment ago is refused. No other file calls
// Pemba. Diagrams are drawn and edited in the browser, by bpmn-js (static/diagram.js).
//
// The package keeps no rule of authorization, and nothing between two requests but who
// is signed in. Start reading at modeler.go.
package modeler
