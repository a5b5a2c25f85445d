package pembaapi

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/request/scope"
	"github.com/pemba-authz/pemba/internal/store"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// documentService is pemba.v1.DocumentService.
type documentService struct {
	pembav1.UnimplementedDocumentServiceServer
	*backend.Backend
}

const (
	// DefaultDocuments is the length of a list of documents if the request has no
	// limit.
	DefaultDocuments = 100
	// MaxDocumentsBytes is the largest total size of the documents in one answer,
	// as JSON. Clients accept messages of up to 4 MiB by default.
	MaxDocumentsBytes = 1 << 20
)

// GetDocument returns one document.
func (d *documentService) GetDocument(ctx context.Context, r *pembav1.GetDocumentRequest) (*pembav1.GetDocumentResponse, error) {
	a, err := d.NewReadView(ctx, r.Consistency, nil)
	if err != nil {
		return nil, err
	}
	defer a.Close()
	doc, ok, err := a.Snap.Document(r.Key)
	if err != nil {
		return nil, err
	}
	if !ok {
		return nil, status.Errorf(codes.NotFound, "there is no document %.1024q", r.Key)
	}
	out, err := fromDocument(doc)
	return &pembav1.GetDocumentResponse{ReadAt: a.Token(), Document: out}, err
}

// ListDocuments returns open documents, sorted by key.
func (d *documentService) ListDocuments(ctx context.Context, r *pembav1.ListDocumentsRequest) (*pembav1.ListDocumentsResponse, error) {
	if err := apiconv.CheckLimit(r.OptionalLimit, d.Limits.PageLimit); err != nil {
		return nil, err
	}
	a, cursors, after, err := d.ResumeReadView(ctx, r, r.Consistency, r.OptionalCursor, nil)
	if err != nil {
		return nil, err
	}
	defer a.Close()
	limit := cmp.Or(int(r.OptionalLimit), DefaultDocuments)
	resp := &pembav1.ListDocumentsResponse{ReadAt: a.Token()}
	size := 0
	for doc, err := range openfga.Others(ctx, a.Snap.Snapshot, r.Prefix, after) {
		if err != nil {
			return nil, err
		}
		if doc.Class != store.ClassOpen {
			continue
		}
		size += len(doc.Key) + len(doc.Value)
		if n := len(resp.Documents); n == limit || (n > 0 && size > MaxDocumentsBytes) {
			resp.AfterResultCursor = cursors.At(resp.Documents[n-1].Key)
			break
		}
		out, err := fromDocument(doc)
		if err != nil {
			return nil, err
		}
		resp.Documents = append(resp.Documents, out)
	}
	return resp, nil
}

// WriteDocument writes one document.
func (d *documentService) WriteDocument(ctx context.Context, r *pembav1.WriteDocumentRequest) (*pembav1.WriteDocumentResponse, error) {
	u := store.DocumentUpdate{Key: r.Key, IfVersion: ToVersion(r.IfVersion)}
	if err := writeDocument(&u, r.DocumentClass, r.Value); err != nil {
		return nil, err
	}
	result, err := d.ProposeOnce(ctx, store.Transaction{Documents: []store.DocumentUpdate{u}}, r.IdempotencyKey)
	if err != nil {
		return nil, err
	}
	return &pembav1.WriteDocumentResponse{WrittenAt: apiconv.FromToken(result.Token), Version: uint64(result.Revision)}, nil
}

// DeleteDocument deletes one document.
func (d *documentService) DeleteDocument(ctx context.Context, r *pembav1.DeleteDocumentRequest) (*pembav1.DeleteDocumentResponse, error) {
	u := store.DocumentUpdate{Key: r.Key, IfVersion: ToVersion(r.IfVersion)}
	result, err := d.ProposeOnce(ctx, store.Transaction{Documents: []store.DocumentUpdate{u}}, r.IdempotencyKey)
	if err != nil {
		return nil, err
	}
	return &pembav1.DeleteDocumentResponse{DeletedAt: apiconv.FromToken(result.Token)}, nil
}

func ToVersion(v *uint64) *store.Revision {
	if v == nil {
		return nil
	}
	return new(store.Revision(*v))
}

// fromDocument converts a document. It leaves out the value of a sealed document.
func fromDocument(doc store.Document) (*pembav1.Document, error) {
	out := &pembav1.Document{Key: doc.Key, Version: uint64(doc.Version)}
	if doc.Class != store.ClassOpen {
		out.DocumentClass = pembav1.DocumentClass_DOCUMENT_CLASS_SEALED
		return out, nil
	}
	out.DocumentClass = pembav1.DocumentClass_DOCUMENT_CLASS_OPEN
	decoder := json.NewDecoder(bytes.NewReader(doc.Value))
	decoder.UseNumber()
	var value any
	err := decoder.Decode(&value)
	if err == nil {
		out.Value, err = apiconv.FromValue(value)
	}
	if err != nil {
		return nil, fmt.Errorf("stored document %q: %w", doc.Key, err)
	}
	return out, nil
}

// schemaTextService is pemba.v1.SchemaService.
type schemaTextService struct {
	pembav1.UnimplementedSchemaServiceServer
	*backend.Backend
}

// ReadSchemaText returns the schema text exactly as it was written.
func (s *schemaTextService) ReadSchemaText(ctx context.Context, r *pembav1.ReadSchemaTextRequest) (*pembav1.ReadSchemaTextResponse, error) {
	snap, err := s.Snapshot(ctx, r.Consistency)
	if err != nil {
		return nil, err
	}
	defer snap.Close()
	written, rev, err := snap.SchemaRevision()
	if err != nil {
		return nil, err
	}
	text := written.Source()
	if !scope.Of(ctx).AllTypes() {
		if text, err = backend.VisibleSchema(ctx, written); err != nil {
			return nil, err
		}
	}
	return &pembav1.ReadSchemaTextResponse{
		ReadAt: apiconv.FromToken(snap.Token()), SchemaText: text, WrittenAt: apiconv.FromToken(s.Replica.Token(rev)),
	}, nil
}
