package consoleapi

import (
	"cmp"
	"context"
	"slices"
	"strconv"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
	consolev1 "github.com/pemba-authz/pemba/server/api/pemba/console/v1"
)

const defaultSchemas = 100 // in one list, when no limit is given

// WriteSchema replaces the schema, if it is still the one that the caller has seen.
func (t *schemaTools) WriteSchema(ctx context.Context, r *consolev1.WriteSchemaRequest) (*consolev1.WriteSchemaResponse, error) {
	if r.Reason == "" {
		return nil, apiconv.Invalid("reason is missing: describe the change for the schema history")
	}
	seen := store.Revision(0)
	if r.Seen != nil {
		if r.Seen.Token == "" {
			return nil, apiconv.Invalid("seen has an empty token: specify the written_at of the schema that you replace, or omit seen if there is no schema yet")
		}
		var err error
		if seen, err = t.Replica.ParseToken(r.Seen.Token); err != nil {
			return nil, err
		}
	}
	result, err := t.Backend.WriteSchema(ctx, backend.SchemaWrite{
		Text: r.SchemaText, Parts: r.Parts, Renames: r.Renames, Reason: r.Reason, IfVersion: &seen, IdempotencyKey: r.IdempotencyKey,
		SkipAssertions: r.SkipAssertions,
	})
	if err != nil {
		return nil, err
	}
	return &consolev1.WriteSchemaResponse{WrittenAt: apiconv.FromToken(result.Token)}, nil
}

// schemaVersion returns the details and the text of the schema that a revision
// wrote. The error is NOT_FOUND if the revision wrote none.
func (t *schemaTools) schemaVersion(snap *replica.Snapshot, rev store.Revision) (*consolev1.SchemaVersion, string, error) {
	text, ok, err := snap.SchemaText(rev)
	if err != nil {
		return nil, "", err
	}
	if !ok {
		return nil, "", status.Errorf(codes.NotFound, "revision %d did not write a schema; ListSchemas lists the revisions that did", rev)
	}
	v, err := t.attributedVersion(snap, rev, len(text))
	return v, text, err
}

// attributedVersion describes a schema or model with its time and author, if those are retained.
func (t *schemaTools) attributedVersion(snap *replica.Snapshot, rev store.Revision, size int) (*consolev1.SchemaVersion, error) {
	v := &consolev1.SchemaVersion{Revision: uint64(rev), WrittenAt: apiconv.FromToken(t.Replica.Token(rev)), Bytes: uint64(size)}
	head, ok, err := snap.RecordHead(rev)
	if err != nil || !ok {
		return v, err
	}
	v.Recorded = true
	v.Time = apiconv.FromTime(head.Time)
	v.Actor = head.Actor
	claim := backend.SchemaClaim(head.Metadata)
	v.OnBehalfOf = claim.OnBehalfOf
	v.Reason = claim.Reason
	return v, nil
}

// compiledAt returns the schema that a revision wrote, or an empty one for 0.
func (t *schemaTools) compiledAt(snap *replica.Snapshot, rev store.Revision) (*schema.Schema, error) {
	if rev == 0 {
		return &schema.Schema{}, nil
	}
	_, text, err := t.schemaVersion(snap, rev)
	if err != nil {
		return nil, err
	}
	return schema.Compile(text, schema.Options{Caveats: t.caveats, Lenient: true})
}

// ListSchemas lists the schemas that were written, the newest first.
func (t *schemaTools) ListSchemas(ctx context.Context, r *consolev1.ListSchemasRequest) (*consolev1.ListSchemasResponse, error) {
	if err := apiconv.CheckLimit(r.OptionalLimit, t.Limits.PageLimit); err != nil {
		return nil, err
	}
	a, cursors, place, err := t.ResumeReadView(ctx, r, r.Consistency, r.OptionalCursor, nil)
	if err != nil {
		return nil, err
	}
	defer a.Close()
	floor, _, err := a.Snap.Retained()
	if err != nil {
		return nil, err
	}
	done, err := t.Work(ctx, backend.ShortWork)
	if err != nil {
		return nil, err
	}
	defer done()
	list := t.schemasBefore
	if r.StoreId != "" {
		list = t.modelsBefore
	}
	resp := &consolev1.ListSchemasResponse{ReadAt: a.Token(), RecordedFrom: uint64(floor), StoreId: r.StoreId}
	resp.Schemas, place, err = list(ctx, a.Snap, r, place)
	if place != "" {
		resp.AfterResultCursor = cursors.At(place)
	}
	return resp, err
}

// schemasBefore returns the page after a place, and the place of the next page if there is one.
func (t *schemaTools) schemasBefore(ctx context.Context, snap *replica.Snapshot, r *consolev1.ListSchemasRequest, place string) (page []*consolev1.SchemaVersion, next string, _ error) {
	revisions, err := snap.SchemaRevisions()
	if err != nil {
		return nil, "", err
	}
	if place != "" {
		before, err := strconv.ParseUint(place, 10, 64)
		if err != nil {
			return nil, "", apiconv.ErrMalformedCursor
		}
		n, _ := slices.BinarySearch(revisions, store.Revision(before))
		revisions = revisions[:n]
	}
	for i := range slices.Backward(revisions) {
		if n := len(page); n == cmp.Or(int(r.OptionalLimit), defaultSchemas) {
			return page, strconv.FormatUint(page[n-1].Revision, 10), nil
		}
		v, err := t.visibleVersion(ctx, snap, revisions[:i+1])
		if err != nil {
			return nil, "", err
		} else if v != nil {
			page = append(page, v)
		}
	}
	return page, "", nil
}

// modelsBefore is schemasBefore for a store.
func (t *schemaTools) modelsBefore(ctx context.Context, snap *replica.Snapshot, r *consolev1.ListSchemasRequest, place string) (page []*consolev1.SchemaVersion, next string, _ error) {
	in, err := t.Stores.StateAt(ctx, snap, r.StoreId, "")
	if err != nil {
		return nil, "", err
	}
	for m, err := range in.ModelsBefore(ctx, snap.Snapshot, place) {
		if err != nil {
			return nil, "", err
		}
		if n := len(page); n == cmp.Or(int(r.OptionalLimit), defaultSchemas) {
			return page, page[n-1].ModelId, nil
		}
		size, err := in.ModelBytes(ctx, snap.Snapshot, m.ID)
		if err != nil {
			return nil, "", err
		}
		v, err := t.attributedVersion(snap, m.Revision, size)
		if err != nil {
			return nil, "", err
		}
		v.ModelId = m.ID
		page = append(page, v)
	}
	return page, "", nil
}

// ReadSchema returns the schema that one revision wrote.
func (t *schemaTools) ReadSchema(ctx context.Context, r *consolev1.ReadSchemaRequest) (*consolev1.ReadSchemaResponse, error) {
	snap, err := t.Snapshot(ctx, r.Consistency)
	if err != nil {
		return nil, err
	}
	defer snap.Close()
	rev := store.Revision(r.Revision)
	if rev == 0 {
		if _, rev, err = snap.SchemaRevision(); err != nil {
			return nil, err
		}
	}
	resp := &consolev1.ReadSchemaResponse{ReadAt: apiconv.FromToken(snap.Token())}
	resp.Version, resp.SchemaText, err = t.schemaVersion(snap, rev)
	return resp, err
}

// DiffSchemas returns the differences between the schemas of two revisions.
func (t *schemaTools) DiffSchemas(ctx context.Context, r *consolev1.DiffSchemasRequest) (*consolev1.DiffSchemasResponse, error) {
	if r.To == 0 {
		return nil, apiconv.Invalid("to is missing: specify a revision from ListSchemas")
	}
	snap, err := t.Snapshot(ctx, r.Consistency)
	if err != nil {
		return nil, err
	}
	defer snap.Close()
	from, err := t.compiledAt(snap, store.Revision(r.From))
	if err != nil {
		return nil, err
	}
	to, err := t.compiledAt(snap, store.Revision(r.To))
	if err != nil {
		return nil, err
	}
	resp := &consolev1.DiffSchemasResponse{ReadAt: apiconv.FromToken(snap.Token())}
	for _, c := range schema.Diff(from, to) {
		resp.Changes = append(resp.Changes, fromSchemaChange(&c))
	}
	return resp, nil
}

// DescribeRelation returns what depends on a relation, and how many relationships
// it has.
func (t *schemaTools) DescribeRelation(ctx context.Context, r *consolev1.DescribeRelationRequest) (*consolev1.DescribeRelationResponse, error) {
	a, counts, err := t.newestStored(ctx)
	if err != nil {
		return nil, err
	}
	defer a.Close()
	relation, err := engine.Resolve(a.Engine.Schema, r.Definition, r.Relation)
	if err != nil {
		return nil, err
	}
	resp := &consolev1.DescribeRelationResponse{
		ReadAt: a.Token(), Declaration: relation.Declaration(), Doc: relation.PlainDoc(), Permission: relation.IsPermission(),
		Reaches: relationNames(a.Engine.Schema.NeededBy(relation)), Needs: relationNames(a.Engine.Schema.Needs(relation)),
	}
	for _, typ := range a.Engine.Schema.Types() {
		if relation.Reaches(typ.Name, "") {
			resp.SubjectTypes = append(resp.SubjectTypes, typ.Name)
		}
	}
	for _, allowed := range relation.Allowed {
		k := store.Kind{Type: r.Definition, Relation: r.Relation, SubjectType: allowed.Type.Name, Wildcard: allowed.Wildcard, Expires: allowed.Expiration}
		if allowed.Relation != nil {
			k.SubjectRelation = allowed.Relation.Name
		}
		if allowed.Caveat != nil {
			k.Caveat = allowed.Caveat.Name
		}
		n := uint64(counts[k])
		resp.Counts = append(resp.Counts, &consolev1.RelationCount{Allowed: allowed.String(), Count: n})
		resp.Relationships += n
	}
	return resp, nil
}

func relationNames(all []*schema.Relation) []string {
	out := make([]string, len(all))
	for i, r := range all {
		out[i] = r.String()
	}
	return out
}
