package apiconv

import (
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/protobuf/types/known/structpb"
	"pgregory.net/rapid"

	"github.com/pemba-authz/pemba/internal/testenv"
)

func lookup() *v1.LookupResourcesRequest {
	return &v1.LookupResourcesRequest{
		ResourceObjectType: "document", Permission: "view", OptionalLimit: 10,
		Subject: &v1.SubjectReference{Object: &v1.ObjectReference{ObjectType: "user", ObjectId: "anne"}},
		Context: &structpb.Struct{Fields: map[string]*structpb.Value{
			"a": structpb.NewNumberValue(1), "b": structpb.NewStringValue("x"), "c": structpb.NewBoolValue(true),
		}},
	}
}

// TestCursors checks that a cursor returns its values for an equal request.
func TestCursors(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		now := time.UnixMicro(rapid.Int64Range(-1<<50, 1<<52).Draw(rt, "now")).UTC()
		token, place := rapid.String().Draw(rt, "token"), rapid.String().Draw(rt, "place")
		given := NewCursors(lookup(), now, token).At(place)
		again := lookup()
		again.OptionalCursor = given
		again.Consistency = FullyConsistent
		again.WithDebug = true
		c, at, err := ParseCursor(again, given.Token)
		if err != nil || at != place || c.Token != token || !c.Now.Equal(now) {
			rt.Fatalf("%+v, %q, %v", c, at, err)
		}
		if c.At(place).Token != given.Token {
			rt.Fatal("the next page makes other cursors")
		}
	})
}

// TestForeignCursors checks that a cursor is refused for every other request.
func TestForeignCursors(t *testing.T) {
	given := NewCursors(lookup(), time.Unix(0, 0), "token").At("place").Token
	for name, change := range map[string]func(*v1.LookupResourcesRequest){
		"type":       func(r *v1.LookupResourcesRequest) { r.ResourceObjectType = "folder" },
		"permission": func(r *v1.LookupResourcesRequest) { r.Permission = "edit" },
		"subject":    func(r *v1.LookupResourcesRequest) { r.Subject.Object.ObjectId = "bob" },
		"relation":   func(r *v1.LookupResourcesRequest) { r.Subject.OptionalRelation = "member" },
		"limit":      func(r *v1.LookupResourcesRequest) { r.OptionalLimit = 11 },
		"context":    func(r *v1.LookupResourcesRequest) { r.Context.Fields["a"] = structpb.NewNumberValue(2) },
		"no context": func(r *v1.LookupResourcesRequest) { r.Context = nil },
	} {
		r := lookup()
		change(r)
		_, _, err := ParseCursor(r, given)
		if !errors.Is(err, ErrOtherCursor) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestSignedCursorsAllowAnotherContext(t *testing.T) {
	sign := func(data []byte) []byte {
		sum := sha256.Sum256(data)
		return sum[:]
	}
	first := NewCursors(PrefixedRequest{lookup(), "acme/", nil}, time.Unix(0, 0), "token")
	first.Sign(sign)
	given := first.At("place").Token

	later := lookup()
	later.Context.Fields["a"] = structpb.NewNumberValue(2)
	c, place, err := ParseCursor(PrefixedRequest{later, "acme/", nil}, given)
	if err != nil || place != "place" {
		t.Fatalf("%q, %v", place, err)
	}
	if authentic, err := c.Verify(sign); !authentic || c.At(place).Token != given {
		t.Errorf("authentic: %v, %v", authentic, err)
	}
	later.Permission = "edit"
	if _, _, err := ParseCursor(PrefixedRequest{later, "acme/", nil}, given); !errors.Is(err, ErrOtherCursor) {
		t.Errorf("another permission: %v", err)
	}
}

// FuzzCursors parses random texts. Only real cursors may be accepted.
func FuzzCursors(tf *testing.F) {
	f := testenv.NewCorpus(tf)
	f.Add([]byte(""))
	f.Add([]byte{cursorFormat})
	for _, place := range []string{"", "a", "document:a#viewer@user:b"} {
		text, err := base64.RawURLEncoding.DecodeString(NewCursors(lookup(), time.Unix(1, 0), "t").At(place).Token)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		text := base64.RawURLEncoding.EncodeToString(raw)
		_, _, err := ParseCursor(lookup(), text)
		if err != nil {
			if refused, ok := errors.AsType[*RequestError](err); !ok || refused.Reason != v1.ErrorReason_ERROR_REASON_INVALID_CURSOR {
				t.Fatal(err)
			}
		}
	})
}
