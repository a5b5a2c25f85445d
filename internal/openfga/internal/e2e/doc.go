// Package e2e tests OpenFGA's API through a running server. It has no code but tests.
//
// Beside a test in package openfga, these would make Go compile every package that imports
// openfga a second time, including the portal.
package e2e
