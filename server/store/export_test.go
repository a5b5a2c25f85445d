package store

// ListAtOnce gives every set a member list at its first walk.
func (s *Store) ListAtOnce() { s.db().cache.lists.eager = true }
