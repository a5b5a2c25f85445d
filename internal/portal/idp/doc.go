// Package idp is the private identity provider: it makes Pemba an OpenID Connect provider
// (authorization code with PKCE, discovery, rotating keys, refresh, userinfo,
// introspection, logout) for the portals of a company's services. Each time it issues a
// token, it asks the engine whether the user has access_portal on the subscription.
//
// The protocol is implemented by github.com/zitadel/oidc. This package is its storage, in
// a vault of sealed documents, so that a sign-in can begin on one member and end on
// another. It does not know how users prove who they are: a Session says who is signed in
// to the Customer Portal, and others are sent there to sign in.
//
// Start reading at provider.go. requests.go handles authorization codes, refresh.go
// refresh tokens and keys.go the signing keys. clients.go and claims.go convert what the
// portal knows about services and users.
package idp
