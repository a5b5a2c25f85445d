package searchsync

import (
	"cmp"
	"context"
	"net/http"

	"github.com/pemba-authz/pemba/internal/connector/served"
)

// takeOverAttempts is how often TakeOver may lose against the writes of a running process.
const takeOverAttempts = 20

// serves returns the cluster of the indexes. Releases before 0.13.0 store only the token.
func (s *storedStatus) serves() served.Cluster {
	return cmp.Or(s.Source.Kept.Cluster, served.Of(s.Source.Kept.Token))
}

// TakeOver implements setrows.Target. The new writer's id displaces a running process.
func (x *Indexes) TakeOver(ctx context.Context, cluster served.Cluster) error {
	for attempt := 1; ; attempt++ {
		s, err := x.readStatus(ctx)
		if err != nil || !s.Found || s.serves() == cluster {
			return err
		}
		s.Source.Kept.Cluster = cluster
		err = x.writeStatus(ctx, &s, false)
		if statusOf(err) != http.StatusConflict || attempt == takeOverAttempts {
			return err
		}
	}
}
