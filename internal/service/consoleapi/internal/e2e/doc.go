// Package e2e tests the console's API through a running server. It has no code but tests. If they
// were in consoleapi, which has internal tests, Go would compile the server a second time.
package e2e
