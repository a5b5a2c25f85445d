// Package migratecmd holds pemba import and pemba export, the command line of
// cmd/pemba/migrate.
package migratecmd
