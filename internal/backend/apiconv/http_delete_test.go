package apiconv

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/iotest"

	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/pemba-authz/pemba/internal/request/unread"
)

func TestStalledDeleteIsRefused(t *testing.T) {
	stalled := &unread.StalledError{}
	var err error
	handler := LimitBody(100, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body) // as the gateway does
		err = checkUnread(r.Context(), new(emptypb.Empty).ProtoReflect())
	}))
	handler.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodDelete, "/", iotest.ErrReader(stalled)))
	if !errors.Is(err, stalled) {
		t.Errorf("got %v, want %v", err, stalled)
	}
}
