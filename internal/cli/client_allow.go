package cli

import (
	"context"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/internal/protocol/headers"
)

// AllowDeleteFlags adds --allow-gain and --allow-remaining to a delete that has its RunE.
func AllowDeleteFlags(c *cobra.Command) {
	headerFlag(c, "allow-gain", headers.AllowGain, "true", "delete even if somebody gains access, and keep none of a user's bans")
	AllowRemainingFlag(c, "succeed even if the removed subject keeps access")
}

// AllowRemainingFlag adds --allow-remaining to a command that has its RunE.
func AllowRemainingFlag(c *cobra.Command, usage string) {
	headerFlag(c, "allow-remaining", headers.AllowRemaining, "true", usage)
}

// AllowingGain returns a context whose calls are made as with --allow-gain.
func AllowingGain(ctx context.Context) context.Context {
	return metadata.AppendToOutgoingContext(ctx, headers.AllowGain, "true")
}

// AllowingRemaining returns a context whose calls are made as with --allow-remaining.
func AllowingRemaining(ctx context.Context) context.Context {
	if sendsHeader(ctx, headers.AllowRemaining, "true") { // the server refuses a second value
		return ctx
	}
	return metadata.AppendToOutgoingContext(ctx, headers.AllowRemaining, "true")
}
