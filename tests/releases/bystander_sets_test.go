package releases

import (
	"context"
	"fmt"
	"strings"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/engine"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// lastDocument is shared at the end, which tells the reader that it has seen everything.
const lastDocument = "globex/last"

// setsFollower keeps a copy of the permission sets of document#view, as a sync does, and checks
// the copy after each revision.
type setsFollower struct {
	side    *side
	client  pembav1.PermissionSetsServiceClient
	members map[string]map[string]bool // the subjects and sets in each set
	rows    int

	cancel context.CancelFunc
	ended  chan error
}

func followedPermissions() []*pembav1.FollowedPermission {
	return []*pembav1.FollowedPermission{{ResourceType: "document", Permission: "view", SubjectType: "user"}}
}

// followSets returns once it has listed all rows.
func followSets(s *side) (*setsFollower, error) {
	ctx, cancel := context.WithCancel(s.authorized(s.ctx))
	f := &setsFollower{side: s, client: pembav1.NewPermissionSetsServiceClient(s.conn), cancel: cancel, ended: make(chan error, 1)}
	listed, err := f.list(ctx, latest())
	if err != nil {
		cancel()
		return nil, err
	}
	f.rows = 0
	go func() { f.ended <- f.watch(ctx, listed) }()
	return f, nil
}

func (f *setsFollower) list(ctx context.Context, at *v1.Consistency) (*v1.ZedToken, error) {
	stream, err := f.client.ListRows(ctx, &pembav1.ListRowsRequest{Consistency: at, Follow: followedPermissions(), DerivedSets: true})
	if err != nil {
		return nil, fmt.Errorf("refused: %w", err)
	}
	f.members = map[string]map[string]bool{}
	for {
		page, err := stream.Recv()
		if err != nil {
			return nil, fmt.Errorf("refused: %w", err)
		}
		f.apply(page.Rows)
		if page.Complete {
			return page.ReadAt, f.verify(page.Revision)
		}
	}
}

// watch returns when it has seen the last document.
func (f *setsFollower) watch(ctx context.Context, after *v1.ZedToken) error {
	stream, err := f.client.WatchRows(ctx, &pembav1.WatchRowsRequest{Follow: followedPermissions(), After: after, DerivedSets: true})
	if err != nil {
		return fmt.Errorf("refused: %w", err)
	}
	changed := false
	for !f.allows(lastDocument, "globex/0") {
		response, err := stream.Recv()
		if err != nil {
			return fmt.Errorf("refused: %w", err)
		}
		f.apply(response.Rows)
		changed = changed || len(response.Rows) > 0
		switch {
		case response.Rebuild != "":
			_, err = f.list(ctx, &v1.Consistency{Requirement: &v1.Consistency_AtExactSnapshot{AtExactSnapshot: response.ChangesThrough}})
		case response.Complete && changed:
			changed = false
			err = f.verify(response.Revision)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func setName(s *v1.SubjectReference) string {
	return s.GetObject().GetObjectType() + ":" + s.GetObject().GetObjectId() + "#" + s.GetOptionalRelation()
}

func (f *setsFollower) apply(rows []*pembav1.PermissionSetRow) {
	for _, row := range rows {
		set := setName(row.Set)
		if !strings.Contains(set, lastDocument) {
			f.rows++
		}
		if f.members[set] == nil {
			f.members[set] = map[string]bool{}
		}
		if row.State == pembav1.RowState_ROW_STATE_YES {
			f.members[set][setName(row.Subject)] = true
		} else {
			delete(f.members[set], setName(row.Subject))
		}
	}
}

// allows is the documented join.
func (f *setsFollower) allows(document, user string) bool {
	subject := "user:" + user + "#"
	for member := range f.members["document:"+document+"#view"] {
		if member == subject || f.members[member][subject] {
			return true
		}
	}
	return false
}

func (f *setsFollower) verify(revision uint64) error {
	for tenant, documents := range worldDocuments() {
		for document := range documents {
			for user := range worldGroups {
				allowed := f.allows(fmt.Sprint(tenant, "/", document), fmt.Sprint(tenant, "/", user))
				if allowed != mayView(user, document) {
					return fmt.Errorf("wrong answer: at revision %d, user %d on document %d of %s: %v", revision, user, document, tenant, allowed)
				}
			}
		}
	}
	return nil
}

// finish waits until the reader has seen all writes so far, and returns the rows that it received.
func (f *setsFollower) finish() (rows int, err error) {
	defer time.AfterFunc(callTimeout, f.cancel).Stop()
	defer f.cancel()
	_, refusal := write(overGRPC, opTouch, lastGrant()).do(f.side)
	if refusal != nil {
		f.cancel()
	}
	err = <-f.ended
	if refusal != nil {
		return f.rows, fmt.Errorf("refused: %w", refusal)
	}
	return f.rows, err
}

func lastGrant() []engine.Relationship {
	return []engine.Relationship{
		parsed("document:%s#tenant@tenant:globex", lastDocument),
		parsed("document:%s#viewer@user:globex/0", lastDocument),
	}
}
