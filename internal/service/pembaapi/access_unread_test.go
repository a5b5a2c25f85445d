package pembaapi_test

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// TestPreviewBesideUnreadStreams fills a key's slots with streams that exceed what their
// connection buffers.
func TestPreviewBesideUnreadStreams(t *testing.T) {
	h := servertest.Start(t, func(c *server.Config) { c.Limits.SlowReader = time.Hour })
	h.WriteSchema(servertest.ComparedSchema)
	var relationships []string
	for i := range 50 {
		relationships = append(relationships, fmt.Sprintf("group:all#member@user:%0200d", i), fmt.Sprintf("document:%0200d#viewer@group:all#member", i))
	}
	h.Write(relationships...)
	everyLoss := servertest.PlanOf("banned")
	everyLoss.AllDifferences = true
	for _, c := range []struct {
		name    string
		request *pembav1.CompareAccessRequest
		want    []codes.Code
	}{
		{"lists", &pembav1.CompareAccessRequest{After: &pembav1.CompareAccessRequest_NoAccess{NoAccess: &pembav1.NoAccess{}}}, []codes.Code{codes.OK, codes.OK}},
		{"previews", everyLoss, []codes.Code{codes.OK, codes.ResourceExhausted}},
	} {
		var unread []pembav1.AccessService_CompareAccessClient
		for range c.want {
			stream, err := pembav1.NewAccessServiceClient(h.Dial(grpc.WithStaticStreamWindowSize(64<<10))).CompareAccess(h.Context(), c.request)
			if err == nil {
				_, err = stream.Recv()
			}
			if err != nil {
				t.Fatal(err)
			}
			unread = append(unread, stream)
		}
		testenv.Eventually(t, "a preview succeeds beside unread "+c.name, func() bool {
			stream, err := pembav1.NewAccessServiceClient(h.Conn).CompareAccess(h.Context(), servertest.PlanOf("banned"))
			return err == nil && readToEnd(stream) == codes.OK
		})
		var got []codes.Code
		for _, stream := range unread {
			got = append(got, readToEnd(stream))
		}
		slices.Sort(got)
		if !slices.Equal(got, c.want) {
			t.Errorf("the %s ended with %v, want %v", c.name, got, c.want)
		}
	}
}

func readToEnd(stream pembav1.AccessService_CompareAccessClient) codes.Code {
	for {
		_, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return codes.OK
		} else if err != nil {
			return status.Code(err)
		}
	}
}
