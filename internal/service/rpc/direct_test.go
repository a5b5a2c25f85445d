package rpc

import (
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"
)

// TestPassCheckRequests fails when a message gets a field that its shallow copy lacks.
func TestPassCheckRequests(t *testing.T) {
	for _, sent := range []proto.Message{
		&v1.CheckPermissionRequest{
			Resource: &v1.ObjectReference{}, Permission: "view", Subject: &v1.SubjectReference{},
			Consistency: &v1.Consistency{}, Context: &structpb.Struct{}, WithTracing: true,
		},
		&v1.CheckBulkPermissionsRequest{Consistency: &v1.Consistency{}, Items: []*v1.CheckBulkPermissionsRequestItem{{}}, WithTracing: true},
	} {
		got := sent.ProtoReflect().New()
		if err := new(DirectCalls).passRequest(sent, &envelope{message: got.Interface()}); err != nil || !proto.Equal(got.Interface(), sent) {
			t.Fatalf("got %v, want %v: %v", got.Interface(), sent, err)
		}
		fields := got.Descriptor().Fields()
		for i := range fields.Len() {
			if f := fields.Get(i); !got.Has(f) {
				t.Errorf("%s is not copied", f.FullName())
			}
		}
	}
}
