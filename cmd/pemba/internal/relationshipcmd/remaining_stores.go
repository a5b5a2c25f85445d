package relationshipcmd

import (
	"net/url"
	"strings"

	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
)

// remainingStores returns the stores that a call on the main schema has left out, or "".
func remainingStores(header metadata.MD) string {
	stores, _ := url.PathUnescape(strings.Join(header.Get(headers.RemainingStores), ", ")) // "" if it is malformed
	return stores
}

// noteUnlistedStores follows the list for one subject.
func noteUnlistedStores(a *cli.App, subject, stores string) {
	a.Note("not listed: %s also has tuples in these OpenFGA stores: %s; to list those, run the command with --store ID", subject, stores)
}
