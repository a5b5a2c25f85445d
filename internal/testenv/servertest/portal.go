package servertest

import (
	"context"
	"net"
	"os"
	"testing"
)

// ReservedSchema is an application's schema that shares a server with the portal's types.
const ReservedSchema = `use constraint

caveat by_day(day string) { day == "monday" }

definition user {}

definition company {
	/** Everyone. */
	relation member: user | user with by_day
	relation owner: user
	permission view = member + owner
	constraint one_owner = at_most_one(owner)
}
`

// PortalFile reads a file of the schema and data of the customer's portal.
func PortalFile(t testing.TB, name string) string {
	t.Helper()
	text, err := os.ReadFile(RepositoryPath(t, "testdata/portal/"+name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// NoRecords is a DNS without records.
type NoRecords struct{}

// LookupTXT implements portal.Resolver.
func (NoRecords) LookupTXT(_ context.Context, name string) ([]string, error) {
	return nil, &net.DNSError{Err: "no such host", Name: name, IsNotFound: true}
}
