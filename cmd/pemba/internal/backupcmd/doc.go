// Package backupcmd holds the commands of `pemba backup`, which create, verify and restore backups.
package backupcmd
