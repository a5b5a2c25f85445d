package headers

import (
	"context"
	"strconv"

	"google.golang.org/grpc/metadata"
)

// A caller who will stop reading a lookup early can tell the server so. Unlike the limit of a
// request, the hint ends no stream and is no part of a cursor.

const maxPageSize = 1024

// ExpectPage announces a page of n results, and one more that tells whether another page follows.
func ExpectPage(ctx context.Context, n int) context.Context {
	if n <= 0 {
		return ctx
	}
	return metadata.AppendToOutgoingContext(ctx, pageSize, strconv.Itoa(n+1))
}

// ExpectedPage returns the number of results that the caller announced. It is 0 if there is no
// hint, or if the page is so large that all results should be collected.
func ExpectedPage(ctx context.Context) int {
	for _, text := range metadata.ValueFromIncomingContext(ctx, pageSize) {
		if n, err := strconv.Atoi(text); err == nil && n > 0 && n <= maxPageSize {
			return n
		}
	}
	return 0
}
