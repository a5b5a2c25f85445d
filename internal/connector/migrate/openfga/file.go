package openfga

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/oklog/ulid/v2"
	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/pemba-authz/pemba/internal/connector/migrate"
	"github.com/pemba-authz/pemba/internal/format/fgafile"
	"github.com/pemba-authz/pemba/internal/protocol/changeid"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// Limits of OpenFGA's API.
const (
	maxWriteBytes      = 512 << 10
	maxContextual      = 100
	maxAssertions      = 100
	maxAssertionBytes  = 64_000
	maxAssertionTuples = 20
)

// maxAtomicTuples is the number that WriteTuples commits in one transaction.
const maxAtomicTuples = 1000

// File adds the content of a store file to a store, and runs its tests. People write these
// files, so everything goes through the calls that validate it.
func (m *Import) File(ctx context.Context, file *fgafile.Store) (Result, error) {
	s := &store{Import: m, Result: Result{Name: file.Name, Models: 1}}
	created, err := s.openForFile(ctx, file)
	if err != nil {
		return Result{}, err
	}
	model, err := s.writeFile(ctx, file, !created && !s.loadsFile())
	if invalid(err) && created {
		_, undone := s.to.DeleteStore(ctx, &fga.DeleteStoreRequest{StoreId: s.ID})
		return Result{}, errors.Join(fmt.Errorf("nothing was imported: %w", err), undone)
	}
	if err == nil && s.loadsFile() {
		err = s.write(ctx, batch{after: s.progress, state: &pembav1.ImportState{}})
	}
	if err == nil && m.Checks > 0 {
		err = s.runTests(ctx, model, file)
	}
	if err != nil {
		return Result{}, fmt.Errorf("store %s: %w", s.ID, err)
	}
	s.ModelID = model
	before := s.Tuples
	err = s.count(ctx)
	s.Changes = max(s.Tuples-before, 0)
	return s.Result, err
}

// openForFile finds the store that was named, or the one of this name that a file has made.
// Otherwise it creates one, unless the name is taken: applications find their store by it. Files
// without a name never share a store: they may be unrelated.
func (s *store) openForFile(ctx context.Context, file *fgafile.Store) (created bool, err error) {
	if len(s.Stores) > 0 {
		s.ID = s.Stores[0]
		if existing, err := s.to.GetStore(ctx, &fga.GetStoreRequest{StoreId: s.ID}); err == nil {
			s.Name = existing.GetName()
			return false, s.loadProgress(ctx) // the store's own key may not call ImportStore
		}
	} else {
		all, err := listStores(ctx, s.to)
		if err != nil {
			return false, err
		}
		for _, other := range all {
			if other.GetName() != s.Name {
				continue
			}
			s.ID = other.GetId()
			if file.Unnamed {
				break
			}
			if err := s.loadProgress(ctx); err != nil || s.progress.File {
				return false, err
			}
		}
		if s.ID != "" {
			return false, migrate.Conflictf("nothing was imported: a store named %q exists; --store %s adds the file to it, and --store %s creates a second store of that name",
				s.Name, s.ID, ulid.Make())
		}
		s.ID = ulid.Make().String()
	}
	imported, err := s.imports.ImportStore(ctx, &pembav1.ImportStoreRequest{StoreId: s.ID, Name: s.Name})
	if err == nil {
		err = s.loadProgress(ctx)
	}
	if err != nil || !imported.Created {
		return false, err
	}
	first := batch{after: progress{File: true}}
	if oneWrite(file.Tuples) < len(file.Tuples) { // a part of the tuples may have a grant without its ban
		first.state = incomplete()
	}
	return true, s.write(ctx, first)
}

// loadsFile reports whether the store is suspended for its first file.
func (s *store) loadsFile() bool {
	return s.progress.File && s.state.GetSuspended() == incomplete().Suspended
}

// writeServed lets the server order the model and the tuples.
func (s *store) writeServed(ctx context.Context, file *fgafile.Store, withModel bool) (model string, err error) {
	r := &pembav1.WriteTuplesRequest{StoreId: s.ID}
	if withModel {
		text, err := protojson.Marshal(file.Model)
		if err != nil {
			return "", err
		}
		r.Model = string(text)
	}
	// With a change ID, a job that repeats this import does not block its undo. The transactions of a
	// larger file are not linked, so a part of another file could be mistaken for a repetition.
	if len(file.Tuples) <= maxAtomicTuples {
		ctx = metadata.AppendToOutgoingContext(ctx, headers.ChangeID, changeid.New().String())
	}
	done, err := WriteTuples(ctx, pembav1.NewStoreServiceClient(s.Pemba), r, file.Tuples)
	s.Reporter.Progress("tuples written", int(done.GetWritten()))
	return done.GetModelId(), err
}

// WriteTuples sends a first message, and then the tuples.
func WriteTuples(ctx context.Context, to pembav1.StoreServiceClient, r *pembav1.WriteTuplesRequest, tuples []*fga.TupleKey, options ...grpc.CallOption) (*pembav1.WriteTuplesResponse, error) {
	stream, err := to.WriteTuples(ctx, options...)
	if err != nil {
		return nil, err
	}
	for rest := tuples; stream.Send(r) == nil && len(rest) > 0; rest = rest[len(r.Tuples):] { // CloseAndRecv has the error
		r = &pembav1.WriteTuplesRequest{StoreId: r.StoreId}
		for _, k := range rest[:fitting(rest, batchChanges)] {
			r.Tuples = append(r.Tuples, wireTuple(k))
		}
	}
	return stream.CloseAndRecv()
}

// writeInOrder writes the model, unless its id is given, and then the tuples as the file lists them.
func (s *store) writeInOrder(ctx context.Context, file *fgafile.Store, model string) (string, error) {
	if m := file.Model; model == "" {
		written, err := s.to.WriteAuthorizationModel(ctx, &fga.WriteAuthorizationModelRequest{
			StoreId: s.ID, SchemaVersion: m.SchemaVersion, TypeDefinitions: m.TypeDefinitions, Conditions: m.Conditions,
		})
		if err != nil {
			return "", fmt.Errorf("the model: %w", err)
		}
		model = written.GetAuthorizationModelId()
	}
	for rest := file.Tuples; len(rest) > 0; {
		n := oneWrite(rest)
		_, err := s.to.Write(ctx, &fga.WriteRequest{StoreId: s.ID, AuthorizationModelId: model, Writes: &fga.WriteRequestWrites{TupleKeys: rest[:n], OnDuplicate: "ignore"}})
		if err != nil {
			return "", err
		}
		s.Reporter.Progress("tuples written", n)
		rest = rest[n:]
	}
	return model, nil
}

// writeFile writes the model, the tuples and the assertions, and returns the model's id.
func (s *store) writeFile(ctx context.Context, file *fgafile.Store, served bool) (model string, _ error) {
	same, err := s.idIfNewest(ctx, file.Model)
	if err != nil {
		return "", fmt.Errorf("the model: %w", err)
	}
	if served {
		model, err = s.writeServed(ctx, file, same == "")
	} else {
		model, err = s.writeInOrder(ctx, file, same)
	}
	if err != nil {
		return "", err
	}
	if same == "" && s.newest != "" {
		s.Reporter.Note("the existing store %s has a new model: %s follows %s, and the stored tuples stay", s.ID, model, s.newest)
	}
	assertions := &fga.WriteAssertionsRequest{StoreId: s.ID, AuthorizationModelId: model}
	bytes := 0
	for _, a := range file.Checks {
		if len(assertions.Assertions) < maxAssertions && len(a.ContextualTuples) <= maxAssertionTuples && bytes+proto.Size(a) <= maxAssertionBytes {
			assertions.Assertions = append(assertions.Assertions, a)
			bytes += proto.Size(a)
		}
	}
	if n := len(assertions.Assertions); n < len(file.Checks) {
		s.Reporter.Note("warning: %d of %d checks are stored as assertions: a model takes %d, in %d bytes, with %d tuples of their own each",
			n, len(file.Checks), maxAssertions, maxAssertionBytes, maxAssertionTuples)
	}
	if len(file.Checks) > 0 {
		if _, err := s.to.WriteAssertions(ctx, assertions); err != nil {
			return "", fmt.Errorf("the tests: %w", err)
		}
	}
	return model, nil
}

// oneWrite returns how many of the first tuples fit into one write, which takes none twice.
func oneWrite(tuples []*fga.TupleKey) int {
	seen := map[string]bool{}
	bytes := 0
	for i, k := range tuples {
		bytes += proto.Size(k)
		if i == pageSize || seen[key(k)] || (i > 0 && bytes > maxWriteBytes) {
			return i
		}
		seen[key(k)] = true
	}
	return len(tuples)
}

// idIfNewest returns the id of the newest model if it equals m, and otherwise "".
func (s *store) idIfNewest(ctx context.Context, m *fga.AuthorizationModel) (id string, err error) {
	newest, err := s.to.ReadAuthorizationModels(ctx, &fga.ReadAuthorizationModelsRequest{StoreId: s.ID, PageSize: wrapperspb.Int32(1)})
	if err != nil {
		return "", err
	}
	for _, stored := range newest.AuthorizationModels {
		id = stored.Id
		stored.Id = m.Id
		if proto.Equal(stored, m) {
			return id, nil
		}
	}
	return "", nil
}

func (s *store) runTests(ctx context.Context, model string, file *fgafile.Store) error {
	var checks []migrate.Check
	for _, a := range file.Checks {
		if len(a.ContextualTuples) <= maxContextual {
			checks = append(checks, s.check(model, a))
		}
	}
	for _, l := range file.Lists {
		if len(l.Users.GetContextualTuples())+len(l.Objects.GetContextualTuples().GetTupleKeys()) <= maxContextual {
			checks = append(checks, s.listCheck(model, l))
		}
	}
	if n := len(file.Checks) + len(file.Lists) - len(checks); n > 0 {
		s.Reporter.Note("warning: %d expectations are not verified, because their tests have more than %d tuples of their own", n, maxContextual)
	}
	s.Verification = &migrate.Verdict{}
	return s.Verification.Ask(ctx, s.Reporter, checks, nil)
}

func (s *store) listCheck(model string, l fgafile.List) migrate.Check {
	text := "list_objects " + l.Objects.GetType() + "#" + l.Objects.GetRelation() + "@" + l.Objects.GetUser()
	if l.Users != nil {
		text = "list_users " + l.Users.Object.Type + ":" + l.Users.Object.Id + "#" + l.Users.Relation
	}
	set := func(items []string) string {
		return "[" + strings.Join(slices.Compact(slices.Sorted(slices.Values(items))), ", ") + "]"
	}
	return migrate.Check{Text: text, Ask: func(ctx context.Context) (string, string, error) {
		found, err := s.list(ctx, model, l)
		if invalid(err) {
			return set(l.Want), err.Error(), nil
		}
		return set(l.Want), set(found), err
	}}
}

func (s *store) list(ctx context.Context, model string, l fgafile.List) (found []string, err error) {
	if l.Objects != nil {
		l.Objects.StoreId = s.ID
		l.Objects.AuthorizationModelId = model
		l.Objects.Consistency = consistent
		answer, err := s.to.ListObjects(ctx, l.Objects)
		return answer.GetObjects(), err
	}
	l.Users.StoreId = s.ID
	l.Users.AuthorizationModelId = model
	l.Users.Consistency = consistent
	answer, err := s.to.ListUsers(ctx, l.Users)
	for _, user := range answer.GetUsers() {
		switch u := user.User.(type) {
		case *fga.User_Object:
			found = append(found, u.Object.Type+":"+u.Object.Id)
		case *fga.User_Userset:
			found = append(found, u.Userset.Type+":"+u.Userset.Id+"#"+u.Userset.Relation)
		case *fga.User_Wildcard:
			found = append(found, u.Wildcard.Type+":*")
		}
	}
	return found, err
}
