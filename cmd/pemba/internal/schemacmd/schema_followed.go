package schemacmd

import (
	"context"

	"github.com/pemba-authz/pemba/internal/backend/permsets"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/schema"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// warnOfFollowed names the followed permissions that a schema lacks.
func warnOfFollowed(ctx context.Context, a *cli.App, cl *cli.Client, compiled *schema.Schema) {
	r, err := cl.Sets.ReadFollowed(ctx, &pembav1.ReadFollowedRequest{})
	if err != nil { // other servers lack the call, and the write reports any real failure
		return
	}
	for _, f := range r.GetFollowed() {
		if _, _, err := cli.ResolveFollowed(compiled, f.GetPermission()); err != nil && !permsets.IsEmpty(err) {
			a.Note("warning: the cluster follows %s, which this schema lacks: its copies will grant nothing", cli.FollowedName(f.GetPermission()))
		}
	}
}
