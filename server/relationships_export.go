package server

import (
	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/server/store"
)

const (
	// exportPage is the default number of relationships in each message of an
	// export.
	exportPage = 1_000

	// maxExportBytes is the size at which a message of an export is sent, even if
	// it has fewer relationships. Clients accept messages of up to 4 MiB by
	// default.
	maxExportBytes = 2 << 20
)

// ExportBulkRelationships streams all relationships of one revision, or those that
// a filter selects, with many in each message.
func (p *permissionsService) ExportBulkRelationships(r *v1.ExportBulkRelationshipsRequest, out grpc.ServerStreamingServer[v1.ExportBulkRelationshipsResponse]) error {
	if err := checkLimit(r.OptionalLimit, p.limits.ExportPage); err != nil {
		return err
	}
	ctx := out.Context()
	a, cursors, place, err := p.resumeReadView(ctx, r, r.Consistency, r.OptionalCursor, nil)
	if err != nil {
		return err
	}
	defer a.Close()
	if len(metadata.ValueFromIncomingContext(ctx, BackupHeader)) > 0 {
		a.engine.Now = p.replica.ConfirmedTime(a.engine.Now)
	}
	done, err := p.work(ctx, longWork)
	if err != nil {
		return err
	}
	defer done()
	var filter store.Filter
	if r.OptionalRelationshipFilter != nil {
		if filter, err = filterOf(a.engine.Schema, r.OptionalRelationshipFilter); err != nil {
			return err
		}
	}
	size := int(r.OptionalLimit)
	if size == 0 {
		size = min(exportPage, p.limits.ExportPage)
	}
	var page []*v1.Relationship
	var last engine.Relationship
	bytes := 0
	send := func() error {
		err := out.Send(&v1.ExportBulkRelationshipsResponse{
			Relationships: page, AfterResultCursor: cursors.at(last.Key().String()),
		})
		page, bytes = make([]*v1.Relationship, 0, size), 0
		return err
	}
	err = a.relationships(ctx, filter, place, func(found engine.Relationship) (bool, error) {
		relationship, err := writable(a.engine.Schema, found)
		if err != nil {
			return false, err
		}
		page, last = append(page, relationship), found
		bytes += proto.Size(relationship)
		if len(page) < size && bytes < maxExportBytes {
			return true, nil
		}
		return true, send()
	})
	if err == nil && len(page) > 0 {
		err = send()
	}
	return err
}
