// Package migratecmd holds pemba import and pemba export, the command line of
// internal/connector/migrate.
package migratecmd
