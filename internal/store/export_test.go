package store

// Small returns a configuration with small memory tables, which opens faster.
func Small(c Config) Config {
	c.memTable = smallMemTable
	return c
}
