package store

// urgentTables in level 0 show that paced compactions do not keep up with the writes.
const urgentTables = servingTables + 2

// compactionsUrgent reports whether a delay could stall writes or closing, or let writes take the
// disk space that a running compaction needs. Only wide levels leave room for a delay.
func (b *backend) compactionsUrgent() bool {
	if !b.bulk.serving.Load() || b.bulk.closed() {
		return true
	}
	top := b.topLevels()
	return top.tables >= urgentTables || b.roomFor(b.config.MinFree+uint64(top.bytes)) != nil
}
