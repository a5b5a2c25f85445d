package pgsource

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/protocol/sourcestate"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

var errForeignDocument = errors.New("is an application's document: give the source another name")

var errUnclaimed = errors.New("the source does not own what its rules give: run pemba source setup, or follow --once, with an admin key")

var errUnknownSource = errors.New("the server has no source")

func (s *Source) errUnknown() error {
	return fmt.Errorf("%w %s; pemba source status lists them", errUnknownSource, s.Name)
}

// Document is the state of a source in Pemba.
type Document struct {
	sourcestate.State
	BadRows int    `json:"bad_rows"`
	BadRow  string `json:"bad_row,omitempty"` // an example
	Warning string `json:"warning,omitempty"`

	StoreName string `json:"store_name,omitempty"` // what the rules call Store

	// Nonce identifies round Begun, whose number a copy of the database may also use.
	Nonce        string    `json:"nonce,omitempty"`
	CloneRefused time.Time `json:"clone_refused,omitzero"`
	Database     Identity  `json:"database,omitzero"`
	Addresses    []string  `json:"addresses,omitempty"`   // digests of those at which the last round's follower connects
	ServerStart  time.Time `json:"server_start,omitzero"` // of the server that it last reached, even if rounds fail

	Ahead bool `json:"ahead,omitempty"` // some revocations after the position are applied

	Queries []string `json:"queries,omitempty"` // digests of the rules of the last complete round, for dry runs, whose role may be unable to read the installed ones
}

func decode(d *pembav1.Document) (doc Document, err error) {
	text, err := json.Marshal(d.GetValue().AsInterface())
	if d != nil && !sourcestate.IsDocument(d.Key, text) {
		return doc, fmt.Errorf("%s %w", d.Key, errForeignDocument)
	}
	if err := cmp.Or(err, json.Unmarshal(text, &doc)); err != nil {
		return doc, fmt.Errorf("the document %s: %w", d.GetKey(), err)
	}
	return doc, nil
}

// List returns all sources by name.
func List(ctx context.Context, cl *cli.Client) (map[string]Document, error) {
	all := map[string]Document{}
	request := &pembav1.ListDocumentsRequest{Consistency: cli.ConsistencyAt(""), Prefix: sourcestate.Prefix}
	for {
		page, err := cl.Documents.ListDocuments(ctx, request)
		if err != nil {
			return nil, err
		}
		for _, d := range page.Documents {
			if doc, err := decode(d); err == nil {
				all[strings.TrimPrefix(d.Key, sourcestate.Prefix)] = doc
			} else if !errors.Is(err, errForeignDocument) {
				return nil, err
			}
		}
		request.OptionalCursor = page.AfterResultCursor
		if request.OptionalCursor == nil || len(page.Documents) == 0 {
			return all, nil
		}
	}
}

// readDocument returns the token of the revision that it read.
func (s *Source) readDocument(ctx context.Context) (at string, err error) {
	var r *pembav1.GetDocumentResponse
	err = s.watched(ctx, "Pemba", func(ctx context.Context) (err error) {
		r, err = s.Client.Documents.GetDocument(ctx, &pembav1.GetDocumentRequest{Consistency: cli.ConsistencyAt(""), Key: sourcestate.Key(s.Name)})
		return err
	})
	if err != nil && !cli.IsCode(err, codes.NotFound) {
		return "", err
	}
	s.version = r.GetDocument().GetVersion()
	s.doc, err = decode(r.GetDocument())
	return r.GetReadAt().GetToken(), err
}

func (s *Source) readSchema(ctx context.Context) error {
	if s.feedsStore() {
		return s.readModels(ctx)
	}
	var stored cli.StoredSchema
	err := s.watched(ctx, "Pemba", func(ctx context.Context) (err error) {
		stored, err = s.Client.SchemaText(ctx, "")
		if err == nil && (stored.Text != s.schemaText || time.Since(s.scopeChecked) > time.Minute) {
			err = s.checkScope(ctx)
		}
		return err
	})
	if err != nil || (s.schema != nil && stored.Text == s.schemaText) {
		return err
	}
	compiled, err := stored.Compile()
	if err != nil {
		return err
	}
	s.usage = usageOf(compiled)
	s.schemaText = stored.Text
	s.schemaHash = fmt.Sprintf("%x", sha256.Sum256([]byte(stored.Text)))
	return nil
}

func (s *Source) checkScope(ctx context.Context) error {
	if all, err := s.Client.SeesAllTypes(ctx); err != nil || !all {
		return cmp.Or(err, cli.Refusedf("a source must see the entire schema to tell which relations exclude: restrict its key with writes= instead of types="))
	}
	s.scopeChecked = time.Now()
	return nil
}

// transact writes to a store, or to the main schema if storeID is "".
func (s *Source) transact(ctx context.Context, storeID string, request *pembav1.WriteTransactionRequest) (version uint64, err error) {
	var r *pembav1.WriteTransactionResponse
	err = s.watched(ctx, "Pemba", func(ctx context.Context) (err error) {
		if storeID != "" {
			r, err = s.writeToStore(ctx, storeID, request)
		} else {
			r, err = pembav1.NewTransactionServiceClient(s.Client.Conn).WriteTransaction(ctx, request)
		}
		return err
	})
	return r.GetDocumentVersion(), err
}

// documentUpdate fails its transaction if another process has written the document meanwhile.
func (s *Source) documentUpdate(doc Document) (*pembav1.DocumentUpdate, error) {
	text, err := json.Marshal(doc)
	u := &pembav1.DocumentUpdate{
		Operation: pembav1.DocumentUpdate_OPERATION_WRITE, DocumentClass: pembav1.DocumentClass_DOCUMENT_CLASS_OPEN,
		Key: sourcestate.Key(s.Name), Value: &structpb.Value{}, IfVersion: new(s.version),
	}
	return u, cmp.Or(err, u.Value.UnmarshalJSON(text))
}

// write applies a transaction together with the document.
func (s *Source) write(ctx context.Context, doc Document, deletes []*v1.RelationshipFilter, updates []*v1.RelationshipUpdate) error {
	u, err := s.documentUpdate(doc)
	if err != nil {
		return err
	}
	if len(deletes) > 0 { // they mirror the database, also where that lifts a ban
		ctx = metadata.AppendToOutgoingContext(ctx, headers.AllowGain, "true")
	}
	version, err := s.transact(ctx, doc.Store, &pembav1.WriteTransactionRequest{Deletes: deletes, Updates: updates, DocumentUpdates: []*pembav1.DocumentUpdate{u}})
	if err == nil {
		s.doc = doc
		s.version = version
	}
	return err
}

// amend reads the document and calls f, again if a follower's round got ahead of f's write.
func (s *Source) amend(ctx context.Context, f func() error) (failed error) {
	for range 20 {
		version := s.version
		if _, err := s.readDocument(ctx); err != nil || (failed != nil && s.version == version) {
			return cmp.Or(failed, err)
		}
		if failed = f(); failed == nil {
			break
		}
	}
	return failed
}

// claim makes the source own what its rules give.
func (s *Source) claim(ctx context.Context) error {
	return s.own(ctx, s.given())
}

// own records a changed id or ownership, which makes the next round a full comparison.
func (s *Source) own(ctx context.Context, owns []sourcestate.Kind) error {
	return s.amend(ctx, func() error {
		if err := cmp.Or(s.checkID(), s.findStore(ctx)); err != nil {
			return err
		}
		if s.isFollowed() && slices.Equal(owns, s.doc.Owns) && s.doc.Store == s.storeID && s.doc.StoreName == s.Store {
			return nil
		}
		before := s.doc
		claimed := sourcestate.State{ID: s.id, Owns: owns, Begun: before.Begun, Created: cmp.Or(before.Position.Time, before.Created, time.Now().UTC())}
		claimed.Store = s.storeID
		doc := Document{State: claimed, StoreName: s.Store}
		doc.SetLimit(before.Limit())
		doc.Revoked = before.Revoked
		if s.database.Table != 0 {
			doc.Database = s.database
		}
		if s.isFollowed() { // new rules must not let a copy take over before the next round
			doc.Addresses = before.Addresses
			doc.ServerStart = before.serverStart()
			doc.Queries = slices.DeleteFunc(queryDigests(s.Rules), func(d string) bool { return !slices.Contains(before.Queries, d) })
		}
		if err := s.write(ctx, doc, nil, nil); cli.IsCode(err, codes.PermissionDenied) {
			return fmt.Errorf("%w: %w", errUnclaimed, err)
		} else if err != nil {
			return fmt.Errorf("claiming the relationships: %w", err)
		}
		return nil
	})
}

// Release ends the ownership of the relationships, which remain.
func (s *Source) Release(ctx context.Context) error {
	return s.amend(ctx, func() error {
		if s.version == 0 {
			return s.errUnknown()
		}
		_, err := s.transact(ctx, "", &pembav1.WriteTransactionRequest{DocumentUpdates: []*pembav1.DocumentUpdate{{
			Operation: pembav1.DocumentUpdate_OPERATION_DELETE, Key: sourcestate.Key(s.Name), IfVersion: new(s.version),
		}}})
		return err
	})
}
