// Package datacmd holds the commands for permissions, relationships, schemas and validation
// files, and pemba context. Each file is named after its command.
package datacmd
