package rpc

import (
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"
)

// TestPassCheckRequest fails when the message gets a field that the shallow copy lacks.
func TestPassCheckRequest(t *testing.T) {
	sent := &v1.CheckPermissionRequest{
		Resource: &v1.ObjectReference{}, Permission: "view", Subject: &v1.SubjectReference{},
		Consistency: &v1.Consistency{}, Context: &structpb.Struct{}, WithTracing: true,
	}
	got := new(v1.CheckPermissionRequest)
	if err := new(DirectCalls).passRequest(sent, &envelope{message: got}); err != nil || !proto.Equal(got, sent) {
		t.Fatalf("got %v, want %v: %v", got, sent, err)
	}
	fields := got.ProtoReflect().Descriptor().Fields()
	for i := range fields.Len() {
		if f := fields.Get(i); !got.ProtoReflect().Has(f) {
			t.Errorf("%s is not copied", f.Name())
		}
	}
}
