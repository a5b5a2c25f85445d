package consoleapi

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"runtime/pprof"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/backend/metrics"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/service/pembaapi"
	consolev1 "github.com/pemba-authz/pemba/server/api/pemba/console/v1"
)

// nodeService is pemba.console.v1.NodeService.
type nodeService struct {
	consolev1.UnimplementedNodeServiceServer
	*API
}

const (
	defaultLogLines   = 100
	maxProfile        = 3 << 20 // bytes: clients accept messages of 4 MiB by default
	defaultCPUSeconds = 10
	maxCPUSeconds     = 30
)

// here returns the id of this node. It refuses a request for another node, and says
// where that node is.
func (s *API) here(ctx context.Context, wanted string) (string, error) {
	self := s.Replica.Status().ID
	if wanted == "" || wanted == self {
		return self, nil
	}
	if err := pembaapi.MemberID(wanted); err != nil {
		return "", err
	}
	c, err := s.Replica.Cluster(ctx)
	if err != nil {
		return "", err
	}
	for i := range c.Members {
		if m := &c.Members[i]; m.ID == wanted {
			at := ""
			if m.Reachable {
				at = fmt.Sprintf(", gRPC at %s and HTTP at %s", cmp.Or(m.Roster["grpc"], "an unknown address"), cmp.Or(m.Roster["http"], "an unknown address"))
			}
			return "", &replica.ClusterError{Fault: replica.ClusterState, Msg: fmt.Sprintf("this is node %s, which can answer only for itself: ask node %s%s", self, wanted, at)}
		}
	}
	return "", &replica.ClusterError{Fault: replica.ClusterNoMember, Msg: fmt.Sprintf("there is no member %q", wanted)}
}

// ReadSeries returns the recent measurements of the node.
func (s *nodeService) ReadSeries(ctx context.Context, r *consolev1.ReadSeriesRequest) (*consolev1.ReadSeriesResponse, error) {
	node, err := s.here(ctx, r.OptionalNode)
	if err != nil {
		return nil, err
	}
	return &consolev1.ReadSeriesResponse{Node: node, Interval: durationpb.New(metrics.SeriesInterval), Points: s.Series.Read()}, nil
}

// DescribeNode returns the current state of the node.
func (s *nodeService) DescribeNode(ctx context.Context, r *consolev1.DescribeNodeRequest) (*consolev1.DescribeNodeResponse, error) {
	node, err := s.here(ctx, r.OptionalNode)
	if err != nil {
		return nil, err
	}
	st := s.Replica.Status()
	return &consolev1.DescribeNodeResponse{
		Node: node, Name: st.Name, Time: timestamppb.New(s.Clock()),
		Build: s.build(), Runtime: s.runtime(&st), Raft: raftMessage(&st), Database: databaseMessage(&st), Cache: cacheMessage(&st.Store.Cache),
	}, nil
}

// ReadSettings returns the settings in force.
func (s *nodeService) ReadSettings(ctx context.Context, r *consolev1.ReadSettingsRequest) (*consolev1.ReadSettingsResponse, error) {
	node, err := s.here(ctx, r.OptionalNode)
	if err != nil {
		return nil, err
	}
	return &consolev1.ReadSettingsResponse{Node: node, Settings: s.config.Settings, Surface: s.config.Surface}, nil
}

// ReadLog returns the newest log lines.
func (s *nodeService) ReadLog(ctx context.Context, r *consolev1.ReadLogRequest) (*consolev1.ReadLogResponse, error) {
	if err := apiconv.CheckLimit(r.OptionalLimit, s.Limits.PageLimit); err != nil {
		return nil, err
	}
	least := slog.Level(-1 << 16)
	switch r.Level {
	case "":
	case "debug", "info", "warn", "error":
		if err := least.UnmarshalText([]byte(r.Level)); err != nil {
			return nil, err
		}
	default:
		return nil, apiconv.Invalid("level is %.80q; it must be debug, info, warn or error", r.Level)
	}
	node, err := s.here(ctx, r.OptionalNode)
	if err != nil {
		return nil, err
	}
	resp := &consolev1.ReadLogResponse{Node: node}
	if s.config.ReadLog != nil {
		resp.Lines = s.config.ReadLog(r.After, least, cmp.Or(int(r.OptionalLimit), defaultLogLines))
	}
	return resp, nil
}

// profiles are the names of the profiles in the Go runtime.
var profiles = map[consolev1.ProfileRequest_Kind]string{
	consolev1.ProfileRequest_KIND_HEAP: "heap", consolev1.ProfileRequest_KIND_ALLOCS: "allocs", consolev1.ProfileRequest_KIND_GOROUTINE: "goroutine",
}

// Profile makes a profile of the process.
func (s *nodeService) Profile(ctx context.Context, r *consolev1.ProfileRequest) (*consolev1.ProfileResponse, error) {
	name, known := profiles[r.Kind]
	cpu := r.Kind == consolev1.ProfileRequest_KIND_CPU
	switch {
	case !known && !cpu:
		return nil, apiconv.Invalid("kind: %d is not one of KIND_CPU, KIND_HEAP, KIND_ALLOCS, KIND_GOROUTINE", r.Kind)
	case !cpu && r.Seconds != 0:
		return nil, apiconv.Invalid("seconds is allowed only for KIND_CPU, because the other profiles are snapshots")
	case r.Seconds > maxCPUSeconds:
		return nil, apiconv.Invalid("seconds is %d; at most %d are allowed", r.Seconds, maxCPUSeconds)
	}
	node, err := s.here(ctx, r.OptionalNode)
	if err != nil {
		return nil, err
	}
	var out bytes.Buffer
	if cpu {
		name = "cpu"
		err = profileCPU(ctx, &out, time.Duration(cmp.Or(r.Seconds, defaultCPUSeconds))*time.Second)
	} else {
		err = pprof.Lookup(name).WriteTo(&out, 0)
	}
	if err != nil {
		return nil, err
	}
	if out.Len() > maxProfile {
		return nil, status.Errorf(codes.FailedPrecondition, "the profile has %d bytes; at most %d are sent: fetch it from /debug/pprof of the metrics address", out.Len(), maxProfile)
	}
	return &consolev1.ProfileResponse{Node: node, Profile: out.Bytes(), FileName: fmt.Sprintf("pemba-%s-%s.pb.gz", name, s.Clock().UTC().Format("20060102T150405Z"))}, nil
}

// profileCPU profiles the process for a while.
func profileCPU(ctx context.Context, out *bytes.Buffer, length time.Duration) error {
	if err := pprof.StartCPUProfile(out); err != nil {
		return status.Error(codes.FailedPrecondition, "another CPU profile is running: try again when it has finished")
	}
	defer pprof.StopCPUProfile()
	timer := time.NewTimer(length)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
