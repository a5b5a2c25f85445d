package server_test

import (
	"errors"
	"io"
	"strings"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"github.com/klauspost/compress/s2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
)

// s2Compressor appends a trailer, which fails a server that decompresses that far.
type s2Compressor struct{ trailer string }

func (s2Compressor) Type() string { return "s2" }

func (c s2Compressor) Do(w io.Writer, p []byte) error {
	z := s2.NewWriter(w)
	if err := errors.Join(z.EncodeBuffer(p), z.Close()); err != nil {
		return err
	}
	_, err := io.WriteString(w, c.trailer)
	return err
}

func TestCompression(t *testing.T) {
	const limit = 1 << 20
	h := servertest.Start(t, func(c *server.Config) { c.Limits.Message = limit })
	withS2 := func(trailer string) grpc.DialOption {
		//lint:ignore SA1019 A global registration would also apply to the server.
		return grpc.WithCompressor(s2Compressor{trailer})
	}
	withGzip := grpc.WithDefaultCallOptions(grpc.UseCompressor("gzip"))
	for name, test := range map[string]struct {
		option  grpc.DialOption
		padding int
		want    codes.Code
	}{
		"gzip":                  {withGzip, limit / 8, codes.OK},
		"gzip, too large":       {withGzip, limit, codes.ResourceExhausted},
		"s2":                    {withS2(""), limit / 8, codes.OK},
		"s2 stops at the limit": {withS2("corrupt"), limit, codes.ResourceExhausted},
	} {
		request := &v1.WriteSchemaRequest{Schema: "definition user {}" + strings.Repeat(" ", test.padding)}
		if _, err := v1.NewSchemaServiceClient(h.Dial(test.option)).WriteSchema(t.Context(), request); status.Code(err) != test.want {
			t.Errorf("%s: %v, want %v", name, err, test.want)
		}
	}
}
