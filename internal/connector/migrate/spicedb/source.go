package spicedb

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/connector/migrate"
	"github.com/pemba-authz/pemba/internal/connector/migrate/zedbackup"
)

// visitor is called for each relationship. Its error ends the reading.
type visitor func(*v1.Relationship) error

// Source is a schema with its relationships, which can be read more than once.
type Source struct {
	Name       string // address of the server, or name of the file
	Schema     string
	Assertions []Assertion

	each     func(context.Context, *migrate.Backoff, visitor) error
	conn     grpc.ClientConnInterface // nil for a file
	revision *v1.ZedToken             // nil for a file
	readAt   time.Time                // just before revision was read

	noExpirations bool // the format of the file has none
	mayBeCut      bool // see zedbackup.Reader.MayBeCut
}

// Assertion is an answer that a validation file expects.
type Assertion struct {
	Check *v1.CheckPermissionRequest
	Want  string // allow, deny or conditional
}

// Server returns the newest revision of a running SpiceDB.
func Server(ctx context.Context, name string, conn grpc.ClientConnInterface) (*Source, error) {
	began := time.Now()
	read, err := v1.NewSchemaServiceClient(conn).ReadSchema(ctx, &v1.ReadSchemaRequest{})
	if err != nil {
		return nil, fmt.Errorf("reading the schema of the source: %w", err)
	}
	if read.GetReadAt() == nil {
		return nil, fmt.Errorf("%s does not report the revision of its schema, so it is too old to export relationships: upgrade it first", name)
	}
	s := &Source{Name: name, Schema: read.GetSchemaText(), conn: conn, revision: read.GetReadAt(), readAt: began}
	s.each = func(ctx context.Context, b *migrate.Backoff, f visitor) error {
		return export(ctx, conn, s.snapshot(), b, f)
	}
	return s, nil
}

// List returns a source that is in memory.
func List(name, schema string, relationships []*v1.Relationship) *Source {
	return &Source{Name: name, Schema: schema, each: func(_ context.Context, _ *migrate.Backoff, f visitor) error {
		return visit(relationships, f)
	}}
}

// Backup returns what a backup of zed holds. It reads the whole file once, so that damage
// shows before anything is written. count is how many relationships it must have, or 0 if that
// is unknown.
func Backup(ctx context.Context, path string, count uint64, r migrate.Reporter) (*Source, error) {
	if _, err := os.Stat(path + ".lock"); err == nil {
		return nil, fmt.Errorf("%s is not complete, as %[1]s.lock shows: run `zed backup create %[1]s` again to finish it", path)
	}
	s := &Source{Name: path}
	s.each = s.readBackup
	var found uint64
	err := s.each(ctx, nil, func(*v1.Relationship) error {
		found++
		r.Progress("relationships found in the backup", 1)
		return nil
	})
	switch {
	case err != nil:
		return nil, err
	case count != 0 && found != count:
		return nil, fmt.Errorf("nothing was written: %s has %d relationships, but --count is %d: copy or create the backup again", path, found, count)
	case count == 0 && s.mayBeCut:
		return nil, fmt.Errorf("nothing was written: %s may be truncated, because it ends with a full block, after %d relationships. "+
			"Copy or create the backup again, or pass --count with the number of relationships that SpiceDB had when it was made", path, found)
	}
	return s, nil
}

func (s *Source) readBackup(ctx context.Context, _ *migrate.Backoff, f visitor) error {
	file, err := os.Open(s.Name)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }() // it was only read
	backup, err := zedbackup.NewReader(file)
	if err != nil {
		return fmt.Errorf("%s: %w", s.Name, err)
	}
	s.Schema = backup.Schema
	s.noExpirations = !backup.Expirations
	for ctx.Err() == nil {
		r, err := backup.Next()
		if errors.Is(err, io.EOF) {
			s.mayBeCut = backup.MayBeCut()
			return nil
		} else if err != nil {
			return fmt.Errorf("%s: %w", s.Name, err)
		}
		if err := f(r); err != nil {
			return err
		}
	}
	return ctx.Err()
}

func (s *Source) snapshot() *v1.Consistency { return exactly(s.revision.GetToken()) }

func exactly(token string) *v1.Consistency {
	return &v1.Consistency{Requirement: &v1.Consistency_AtExactSnapshot{AtExactSnapshot: &v1.ZedToken{Token: token}}}
}

func newest() *v1.Consistency {
	return &v1.Consistency{Requirement: &v1.Consistency_FullyConsistent{FullyConsistent: true}}
}

// export reads all relationships of a server. A stream that breaks continues at its cursor.
func export(ctx context.Context, conn grpc.ClientConnInterface, at *v1.Consistency, b *migrate.Backoff, f visitor) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	request := &v1.ExportBulkRelationshipsRequest{Consistency: at}
	var stopped error // by f; reading again would not help
	read := func(method string) error {
		stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, method)
		if err == nil {
			err = errors.Join(stream.SendMsg(request), stream.CloseSend())
		}
		for err == nil && stopped == nil {
			var page v1.ExportBulkRelationshipsResponse
			if err = stream.RecvMsg(&page); errors.Is(err, io.EOF) {
				return nil
			} else if err == nil {
				b.Reset()
				request.OptionalCursor = page.GetAfterResultCursor()
				stopped = visit(page.GetRelationships(), f)
			}
		}
		return err
	}
	err := b.Do(ctx, func() error {
		err := read(v1.PermissionsService_ExportBulkRelationships_FullMethodName)
		if status.Code(err) == codes.Unimplemented { // older versions have the same messages under another name
			return read(v1.ExperimentalService_BulkExportRelationships_FullMethodName)
		}
		return err
	})
	return errors.Join(err, stopped)
}

func visit(relationships []*v1.Relationship, f visitor) error {
	for _, r := range relationships {
		if err := f(r); err != nil {
			return err
		}
	}
	return nil
}
