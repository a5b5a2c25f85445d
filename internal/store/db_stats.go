package store

// Internals are statistics of the database itself.
type Internals struct {
	Levels    []Level // of tables, the newest first
	Memtables int     // in use, or waiting to be written as tables; 0 for a store in memory
	Stall     int     // tables in level 0 at which writes start to wait for compaction
}

// Level is one level of the database's tables.
type Level struct {
	Tables     int
	Bytes      int64
	StaleBytes int64   // of versions that no reader can see
	Score      float64 // at 1 or more, the level is due for compaction
}

// internals returns the statistics.
func (b *backend) internals() Internals {
	in := Internals{Stall: b.db.Opts().NumLevelZeroTablesStall}
	for _, l := range b.db.Levels() {
		in.Levels = append(in.Levels, Level{Tables: l.NumTables, Bytes: l.Size, StaleBytes: l.StaleDatSize, Score: l.Score})
	}
	return in
}

// countMemtables returns 0 if there is no directory, or it cannot be read.
func countMemtables(dir string) int {
	if dir == "" {
		return 0
	}
	logs, err := filesMatching(dir, walPattern)
	if err != nil {
		return 0
	}
	return len(logs)
}
