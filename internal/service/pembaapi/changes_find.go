package pembaapi

import (
	"context"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/change/undo"
	"github.com/pemba-authz/pemba/internal/protocol/changeid"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// FindChange implements pemba.v1.
func (s *changeService) FindChange(ctx context.Context, req *pembav1.FindChangeRequest) (*pembav1.FindChangeResponse, error) {
	runs, err := s.findRuns(ctx, req.ChangeIds, req.Own)
	if err != nil {
		return nil, err
	}
	resp := &pembav1.FindChangeResponse{Truncated: len(runs) > maxChanges, Linked: true}
	for _, run := range runs[max(len(runs)-maxChanges, 0):] {
		resp.Runs = append(resp.Runs, &pembav1.ChangeRun{FirstRevision: uint64(run.First), LastRevision: uint64(run.Last), Unfinished: run.Unfinished})
	}
	return resp, nil
}

// EndChange implements pemba.v1.
func (s *changeService) EndChange(ctx context.Context, req *pembav1.EndChangeRequest) (*pembav1.EndChangeResponse, error) {
	runs, err := s.findRuns(ctx, req.ChangeIds, true)
	if err != nil {
		return nil, err
	}
	for _, run := range runs {
		if tx, open := run.End(); open {
			if _, err := s.ProposeKeyed(ctx, tx, ""); err != nil {
				return nil, err
			}
		}
	}
	return &pembav1.EndChangeResponse{}, nil
}

func (s *changeService) findRuns(ctx context.Context, changeIDs []string, own bool) ([]undo.Run, error) {
	ids, err := toChangeIDs(changeIDs)
	if err != nil {
		return nil, err
	}
	snap, err := s.Snapshot(ctx, apiconv.FullyConsistent)
	if err != nil {
		return nil, err
	}
	defer snap.Close()
	done, err := s.Work(ctx, backend.LongWork)
	if err != nil {
		return nil, err
	}
	defer done()
	var actor *string
	if own {
		actor = new(backend.CallerName(ctx))
	}
	return undo.FindRuns(ctx, snap.Snapshot, ids, actor, backend.Pause)
}

func toChangeIDs(texts []string) (map[uint64]bool, error) {
	if len(texts) == 0 || len(texts) > maxChanges {
		return nil, apiconv.Invalid("change_ids has %d IDs; specify 1 to %d", len(texts), maxChanges)
	}
	ids := map[uint64]bool{}
	for _, text := range texts {
		id, err := changeid.Parse(text)
		if err != nil {
			return nil, apiconv.Invalid("change_ids: %v", err)
		}
		ids[uint64(id)] = true
	}
	return ids, nil
}
