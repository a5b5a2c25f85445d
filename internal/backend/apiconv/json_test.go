package apiconv

import (
	"bytes"
	"encoding/json"
	"errors"
	"strings"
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

func TestWrongJSONTypesNameTheField(t *testing.T) {
	for body, want := range map[string]string{
		`{"items":[{},{"context":"{}"}]}`:             "items[1].context must be an object",
		`{"items":[{"subject":{"object":"user:a"}}]}`: "items[0].subject.object must be an object",
		`{"items":[null]}`:                            "items[0] must be an object",
		`{"items":{}}`:                                "items must be an array",
		`{"consistency":{"at_least_as_fresh":"x"}}`:   "consistency.at_least_as_fresh must be an object",

		// Valid fields are not blamed for another error.
		`{"a":1,"consistency":null,"items":[{"context":{"fields":1},"permission":1}]}`: "field permission",
	} {
		for _, openFGA := range []bool{false, true} {
			if openFGA {
				want = "(line 1:"
			}
			err := NewRequestJSON(nil, openFGA).NewDecoder(strings.NewReader(body)).Decode(new(v1.CheckBulkPermissionsRequest))
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: got %v, want %q", body, err, want)
			}
		}
	}
}
