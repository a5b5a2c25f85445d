// Package backup reads, writes and verifies backups. A backup is a text file. Its
// first line says what it is a backup of. Then come the sealed documents, encrypted
// to a key, one line for each open document and each relationship, and a last line
// with their numbers and a checksum. With a key, the file is also encrypted as a whole.
//
// The package does not access a store or a server: its callers provide and receive
// the data. It also manages the backups in a directory, and the state of their
// schedule.
//
// Start with format.go. write.go and read.go convert in both directions, verify.go
// checks whether a store would accept a backup, and directory.go handles
// directories of backups. pack.go compresses and encrypts.
package backup
