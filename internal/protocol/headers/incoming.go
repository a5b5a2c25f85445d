package headers

import (
	"context"

	"google.golang.org/grpc/metadata"
)

// gRPC's own function for reading a header copies the values, and compares a missing name with all
// others. A check asks for about ten missing ones.

// metadataKey is the context key under which gRPC keeps the incoming metadata. A copy under a key of
// this package would miss the changes that a host's interceptors make.
var metadataKey = func() any {
	probe := &keyProbe{Context: context.Background()}
	metadata.FromIncomingContext(probe)
	return probe.key
}()

// keyProbe records the key that it is asked for.
type keyProbe struct {
	context.Context
	key any
}

func (p *keyProbe) Value(key any) any {
	p.key = key
	return nil
}

// Values returns the values of a header, which must not be changed. name must be in lower case, as
// the names in metadata are.
func Values(ctx context.Context, name string) []string {
	if md, ok := ctx.Value(metadataKey).(metadata.MD); ok {
		return md[name]
	}
	return metadata.ValueFromIncomingContext(ctx, name)
}
