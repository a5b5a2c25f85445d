package openfgaapi

import (
	"cmp"
	"encoding/base64"
	"strings"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/pemba-authz/pemba/internal/openfga"
)

func pageSize(asked *wrapperspb.Int32Value) int { return int(cmp.Or(asked.GetValue(), 50)) }

// newToken returns a continuation token. It begins with the kind of list, so that the token
// of another list is refused. No part contains a space.
func newToken(kind string, parts ...string) string {
	return base64.URLEncoding.EncodeToString([]byte(kind + " " + strings.Join(parts, " ")))
}

var errToken = openfga.Refuse(fga.ErrorCode_invalid_continuation_token, "Invalid continuation token: send the one from the previous page of this list, or none")

// parseToken returns the n parts of a token, which are empty if there is no token.
func parseToken(token, kind string, n int) ([]string, error) {
	if token == "" {
		return make([]string, n), nil
	}
	text, err := base64.URLEncoding.DecodeString(token)
	parts := strings.Split(string(text), " ")
	if err != nil || parts[0] != kind || len(parts) != n+1 || strings.ContainsRune(string(text), 0) {
		return nil, errToken
	}
	return parts[1:], nil
}
