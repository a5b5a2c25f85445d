package spicedb

import (
	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/store"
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
	if err := apiconv.CheckLimit(r.OptionalLimit, p.Limits.ExportPage); err != nil {
		return err
	}
	ctx := out.Context()
	var filter store.Filter
	if r.OptionalRelationshipFilter != nil {
		var err error
		if filter, err = apiconv.ToFilter(r.OptionalRelationshipFilter); err != nil {
			return err
		}
	}
	filters, err := apiconv.Spellings(ctx, filter)
	if err != nil {
		return err
	}
	a, cursors, place, err := p.ResumeReadView(ctx, pagedRead(r, filters), r.Consistency, r.OptionalCursor, nil)
	if err != nil {
		return err
	}
	defer a.Close()
	isBackup := len(metadata.ValueFromIncomingContext(ctx, headers.Backup)) > 0
	if isBackup {
		a.Engine.Now = p.Replica.ConfirmedTime(a.Engine.Now)
		a.ClockFault = nil
	}
	done, err := p.Work(ctx, backend.LongWork)
	if err != nil {
		return err
	}
	defer done()
	if err := backend.CheckFilter(a.Engine.Schema, filter); err != nil {
		return err
	}
	size := int(r.OptionalLimit)
	if size == 0 {
		size = min(exportPage, p.Limits.ExportPage)
	}
	var page []*v1.Relationship
	var last engine.Relationship
	bytes := 0
	pause := backend.Deferrable(ctx)
	send := func() error {
		err := out.Send(&v1.ExportBulkRelationshipsResponse{
			Relationships: page, AfterResultCursor: cursors.At(last.Key().String()),
		})
		page = make([]*v1.Relationship, 0, size)
		bytes = 0
		if err == nil && isBackup {
			err = pause()
		}
		return err
	}
	add := func(found engine.Relationship) (bool, error) {
		relationship, err := apiconv.Writable(a.Engine.Schema, found)
		if err != nil {
			return false, err
		}
		page = append(page, relationship)
		last = found
		bytes += proto.Size(relationship)
		if len(page) < size && bytes < maxExportBytes {
			return true, nil
		}
		return true, send()
	}
	if isBackup && r.OptionalRelationshipFilter == nil && place == "" {
		err = a.CheckedRelationships(ctx, add)
	} else {
		err = readSpellings(ctx, a, filters, place, add)
	}
	if err == nil && len(page) > 0 {
		err = send()
	}
	return err
}
