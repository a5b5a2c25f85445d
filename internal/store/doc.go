// Package store keeps relationships, schemas and documents by revision, in Badger.
//
// The caller chooses the revision, which is Badger's commit timestamp. Apply validates a
// Transaction on the state before it, and writes all of it, or nothing, at one revision.
// A Snapshot reads the state of any revision that is still kept, and is the engine.Reader
// of that revision. The result of Apply depends only on the transaction and the stored
// state. It reads no clock, random source, map order or flag, so that all nodes that apply
// the same transactions have the same state.
//
// The store does not know who asks, what time it is (transactions have their own), or how
// the order of transactions came about.
//
// # Tables
//
// Each table has its own first byte. Parts are separated by 0x00, which no name or id
// contains, so keys sort like their parts. Only keys.go builds and splits them.
//
//	f type 0 id 0 relation 0 subjectType 0 subjectRelation 0 subjectID   a relationship: its trait, usually empty
//	r subjectType 0 subjectID 0 subjectRelation 0 type 0 relation 0 id   the same, found by its subject
//	s revision chunk                                                     schema text written at a revision
//	d key                                                                a document; Badger's user byte has its class, and whether it is in a chain
//	c revision chunk                                                     the record of what a revision changed
//	u key                                                                a key of f, r or d whose history has overflowed
//	v key 0 ^revision                                                    a version of such a key (overflow.go)
//
// Every revision changes the small state (counters, state hash, time of the last entry, floor,
// ends of chains), so it is kept in memory. The log that feeds the store keeps copies of it in its
// snapshots, and passes one to OpenAt.
//
// # Reading order
//
//   - transaction.go says what can be written. apply.go writes it, after validator.go,
//     guards.go, constraints.go, schemas.go, documents.go, chains.go and counters.go have
//     validated it. changes.go records what changed. absent_*.go and delete_progress.go
//     save large transactions most of their reads. apply_pipeline.go says which transactions need not
//     wait for earlier ones, and apply_group.go writes small ones together.
//   - history*.go and request_*.go find the revisions that refer to an object.
//   - tuples*.go keep the relationships of namespaces, which the schema does not apply to.
//   - snapshot.go reads. Checks and lookups use the graph index instead of Badger (graph*.go).
//   - badger*.go and bulk*.go read and write through Badger. internal/badgerguard makes sure
//     that its compactions lose nothing and that its tables are complete. overflow*.go and
//     empty_ranges.go keep the size of tables and the cost of scans independent of the history.
//   - directory.go, current.go and checkpoint.go manage the other files of the directory.
//     open_survey.go decides at a start whether they are usable.
//     open_at.go opens the store at a state of its log.
//   - dump.go writes a revision with its history. load.go replaces the database
//     (database.go) by such a dump while snapshots are open. fill*.go restores a backup
//     that way. rewrite*.go replaces it by a copy without obsolete versions.
//   - contents.go compares the state hash for everything that reads all data.
//     salvage*.go read the relationships of a directory that cannot be opened.
//   - upgrade*.go serve the data and the log entries of earlier releases.
//   - ship*.go read and replay revisions for continuous backup.
//   - retention.go, expired.go and verify.go build on these.
package store
