package wire

import (
	"bytes"
	"encoding/json"
	"errors"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/protobuf/types/known/timestamppb"
)

// TestCheckResponseJSON fails when the message gets a field that the fast path lacks.
func TestCheckResponseJSON(t *testing.T) {
	j, token := NewRequestJSON(nil, false).(*requestJSON), &v1.ZedToken{Token: "AbC-_9"}
	for _, r := range []*v1.CheckPermissionResponse{
		{CheckedAt: token, Permissionship: v1.CheckPermissionResponse_PERMISSIONSHIP_HAS_PERMISSION},
		{CheckedAt: token, OptionalExpiresAt: &timestamppb.Timestamp{Seconds: 1}},
		{CheckedAt: token, PartialCaveatInfo: &v1.PartialCaveatInfo{}},
	} {
		var got, want bytes.Buffer
		fast, err := j.Marshal(r)
		reflected, err2 := j.Marshaler.Marshal(r)
		if err := errors.Join(err, err2, json.Compact(&got, fast), json.Compact(&want, reflected)); err != nil || got.String() != want.String() {
			t.Errorf("got %s, want %s: %v", &got, &want, err)
		}
	}
}
