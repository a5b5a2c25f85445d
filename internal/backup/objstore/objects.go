// Package objstore stores named objects in a directory or an S3-compatible bucket.
package objstore

import (
	"context"
	"errors"
	"io"
	"strings"
)

// Store holds objects, whose names are paths with slashes.
type Store interface {
	// Put stores an object durably, or not at all.
	Put(ctx context.Context, name string, content io.Reader) error
	// Get opens an object. The error is fs.ErrNotExist if there is none.
	Get(ctx context.Context, name string) (io.ReadCloser, error)
	// List returns the objects and directories in dir whose names sort after a name.
	List(ctx context.Context, dir, after string) ([]Entry, error)
	// Remove removes an object, if it exists.
	Remove(ctx context.Context, name string) error
}

// Entry is an object or a directory.
type Entry struct {
	Name  string // without its directory
	Bytes int64
}

// IsURL reports whether a location is not a path.
func IsURL(location string) bool {
	return strings.Contains(location, "://") || strings.HasPrefix(strings.ToLower(location), "s3:")
}

// Open returns the store of a directory or an s3:// URL, without accessing it. Its errors do not
// repeat the location, into which somebody may have put a secret.
func Open(location string) (Store, error) {
	switch {
	case strings.HasPrefix(strings.ToLower(location), "s3://"):
		return openBucket(location)
	case IsURL(location):
		return nil, errors.New("a location is a directory or s3://BUCKET/PREFIX; add ?endpoint=URL for a server other than Amazon's")
	}
	return Directory(location), nil
}
