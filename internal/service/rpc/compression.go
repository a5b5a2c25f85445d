package rpc

import (
	"io"
	"math"

	"github.com/klauspost/compress/s2"
	"google.golang.org/grpc"
	_ "google.golang.org/grpc/encoding/gzip" // a server can have only one decompressor of its own
)

// acceptS2 accepts requests compressed with s2, as SpiceDB does. Responses are not compressed.
func acceptS2(maxMessage int) grpc.ServerOption {
	//lint:ignore SA1019 Its replacement is a global registry, which would change the host program's servers.
	return grpc.RPCDecompressor(s2Decompressor{min(int64(maxMessage), math.MaxInt64-1)})
}

type s2Decompressor struct{ maxMessage int64 }

func (s2Decompressor) Type() string { return "s2" }

// Do stops one byte after the limit, so that gRPC refuses the message as too large.
func (d s2Decompressor) Do(r io.Reader) ([]byte, error) {
	const initialBuffer = 1 << 10 // the default is 1 MiB for every message
	return io.ReadAll(io.LimitReader(s2.NewReader(r, s2.ReaderAllocBlock(initialBuffer)), d.maxMessage+1))
}
