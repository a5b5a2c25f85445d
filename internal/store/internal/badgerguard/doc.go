// Package badgerguard works around the ways in which Badger can lose data or miss damage. It
// depends on Badger's log messages and file formats: review it with every upgrade.
//
//   - compaction_watch.go stops the database when a compaction loses a table, and
//     compaction_undo.go reverts that compaction at the next start.
//   - table_list.go reads and writes the manifest.
//   - table_writer.go writes the tables of a new database.
//   - table_ends.go and table_blocks.go find truncated and damaged tables.
//   - salvage*.go read tables and write-ahead logs without Badger.
//   - survey.go and write_ahead_log.go tell what Badger would discard when it opens a database.
//   - level_zero.go changes a private option of an open database.
package badgerguard
