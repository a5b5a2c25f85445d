package datacmd

import (
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

func TestListAccessError(t *testing.T) {
	for _, test := range []struct {
		code                 codes.Code
		message, store, want string
	}{
		{codes.InvalidArgument, "access cannot be listed for an OpenFGA store: omit store_id", "docs", "0.7.0 or later"},
		{codes.InvalidArgument, "nothing to compare with", "docs", "0.7.0 or later"},
		{codes.InvalidArgument, "nothing to compare with", "", "0.6.0 or later"},
		{codes.Unimplemented, "this server has no stores, because it runs with --openfga=false", "docs", "has no stores"},
	} {
		err := listAccessError(status.Error(test.code, test.message), test.store)
		if !strings.Contains(err.Error(), test.want) {
			t.Errorf("%q became %q, want %q", test.message, err, test.want)
		}
	}
}
