// Package pagesize lets a caller who will stop reading a lookup early tell the server so. Unlike
// the limit of a request, the hint ends no stream and is no part of a cursor.
package pagesize

import (
	"context"
	"strconv"

	"google.golang.org/grpc/metadata"
)

const (
	key     = "pemba-page-size"
	maxSize = 1024
)

// Expect announces a page of n results, and one more that tells whether another page follows.
func Expect(ctx context.Context, n int) context.Context {
	if n <= 0 {
		return ctx
	}
	return metadata.AppendToOutgoingContext(ctx, key, strconv.Itoa(n+1))
}

// Expected returns the number of results that the caller announced. It is 0 if there is no
// hint, or if the page is so large that all results should be collected.
func Expected(ctx context.Context) int {
	for _, text := range metadata.ValueFromIncomingContext(ctx, key) {
		if n, err := strconv.Atoi(text); err == nil && n > 0 && n <= maxSize {
			return n
		}
	}
	return 0
}
