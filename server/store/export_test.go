package store

// ListAtOnce gives every set a member list at its first walk.
func (s *Store) ListAtOnce() { s.db().cache.lists.eager = true }

// Small returns a configuration with small memory tables, which opens faster.
func Small(c Config) Config {
	c.memTable = smallMemTable
	return c
}
