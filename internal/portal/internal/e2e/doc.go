// Package e2e tests the portal through a running server: sign-in, sessions and credentials,
// its services, and the types that it reserves. It has no code but tests.
package e2e
