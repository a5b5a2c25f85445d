// Package synccmd holds pemba sets and pemba sync, which copies permission sets to
// PostgreSQL or OpenSearch. Start at sync.go.
package synccmd
