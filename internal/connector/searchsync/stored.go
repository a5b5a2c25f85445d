package searchsync

import "context"

// StoredFollow returns the Followed.Follow of the stored rows; "" if there are none.
func (x *Indexes) StoredFollow(ctx context.Context) (string, error) {
	s, err := x.readStatus(ctx)
	return s.Source.Kept.Follow, err
}
