package schemacmd

import (
	"context"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	consolev1 "github.com/pemba-authz/pemba/server/api/pemba/console/v1"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// refuseBrokenAssertions fails if a write would break a stored assertion that passes now, or
// if that cannot be ruled out. It leaves every other refusal to the write.
func refuseBrokenAssertions(ctx context.Context, cl *cli.Client, write *pembav1.WriteSchemaTextRequest) error {
	req := &consolev1.ReviewSchemaRequest{SchemaText: write.SchemaText, Parts: write.Parts, Renames: write.Renames, RunAssertions: true}
	review, err := cl.Tools.ReviewSchema(ctx, req)
	if cli.IsCode(err, codes.Unimplemented) { // such as SpiceDB, which stores no assertions
		return nil
	}
	if isRefusal(err) {
		// Either the schema or the assertions are at fault. A review without them tells which.
		req.RunAssertions = false
		_, withoutAssertions := cl.Tools.ReviewSchema(ctx, req)
		if isRefusal(withoutAssertions) {
			return nil
		}
		return cli.Refusedf("the schema was not written, because the stored assertions could not be run: %s\nto write it without them, pass --force",
			status.Convert(err).Message())
	}
	if err != nil || review.Blocked {
		return err
	}
	review.Assertions = slices.DeleteFunc(review.Assertions, func(r *consolev1.ReviewedAssertion) bool { return !r.Now.GetPassed() })
	broken := failingAssertions(review)
	if len(broken) == 0 {
		return nil
	}
	return cli.Refusedf("the schema was not written, because it would break %s:\n%s\nif that is intended, first update the set with `pemba assertion save`, or pass --force",
		humanize.Count(len(broken), "stored assertion"), cli.Indent(strings.Join(broken, "\n"), "  "))
}

// isRefusal reports whether the server rejected the request itself, so that repeating it cannot help.
func isRefusal(err error) bool {
	return slices.Contains([]codes.Code{codes.InvalidArgument, codes.FailedPrecondition, codes.PermissionDenied, codes.NotFound}, status.Code(err))
}
