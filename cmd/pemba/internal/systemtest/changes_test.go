package systemtest

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/portal"
	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

var changes = []action{
	{"write", 5, (*world).writeSome},
	{"import", 4, (*world).importMany},
	{"replace", 2, (*world).replaceMatching},
	{"write a run", 2, func(w *world) { w.update(w.drawRun(), nil) }},
	{"write and delete a run", 3, (*world).writeAndDeleteRun},
	{"delete by filter", 2, func(w *world) { w.deleteMatching(w.drawFilter()) }},
	{"empty a type", 1, func(w *world) { w.deleteMatching(&v1.RelationshipFilter{ResourceType: w.drawType()}) }},
	{"delete an object", 1, (*world).deleteObject},
	{"delete a cascade", 1, (*world).deleteCascade},
	{"an hour passes", 2, (*world).passTime},
	{"change the schema", 2, (*world).changeSchema},
	{"rename", 1, (*world).rename},
	{"undo", 2, (*world).undo},
	{"counter", 1, (*world).toggleCounter},
	{"document", 2, (*world).changeDocument},
	{"store", 3, (*world).changeStore},
	{"portal", 1, (*world).createCompany},
	{"write and compare access", 1, (*world).compareAccess},
	{"write and watch access", 1, (*world).watchAccess},
}

// beforeRoute leaves a client's work unfinished. Each precedes a route with a chance of its weight
// in four.
var beforeRoute = []action{
	{"open cursors", 3, (*world).openListings},
	{"begin a delete", 2, (*world).beginDelete},
	{"refused write", 2, (*world).refusedWrite},
}

var afterRoute = action{name: "finish the delete", do: (*world).finishDelete}

// The numbers of objects. They are small, so that writes often meet.
const (
	persons = 80
	teams   = 6
	tenants = 3
	folders = 8
	files   = 90
)

func personID(n int) string { return fmt.Sprintf("p%02d", n) }

// fileID begins with a tenant's prefix.
func fileID(n int) string { return fmt.Sprintf("t%d/f%02d", n%tenants, n) }

func (w *world) drawID(typeName string) string {
	switch typeName {
	case "person":
		return personID(w.random.IntN(oneOf(w.random, 8, persons)))
	case "file":
		return fileID(w.random.IntN(oneOf(w.random, 8, files)))
	}
	return fmt.Sprint(typeName, w.random.IntN(map[string]int{"team": teams, "tenant": tenants, "folder": folders}[typeName]))
}

func (w *world) drawType() string { return oneOf(w.random, "file", "file", "folder", "team", "tenant") }

func (w *world) drawRelationship() engine.Relationship {
	object := func(typeName string) string { return typeName + ":" + w.drawID(typeName) }
	person := object("person")
	members := object("team") + "#member"
	senior := person + oneOf(w.random, "[senior]", `[senior:{"level":1}]`, `[senior:{"level":5}]`)
	expires := w.began.Add(time.Duration(w.hours.Load()+w.random.Int64N(3))*time.Hour + 30*time.Minute)
	temporary := person + "[expiration:" + expires.UTC().Format(time.RFC3339) + "]"
	file := object("file")
	options := []string{
		object("team") + "#member@" + oneOf(w.random, person, person, person, members),
		object("tenant") + "#member@" + oneOf(w.random, person, members),
		object("tenant") + "#banned@" + oneOf(w.random, person, person, person, members),
		object("folder") + "#parent@" + object("folder"),
		object("folder") + "#viewer@" + oneOf(w.random, person, person, members, senior, senior, "person:*"),
		file + "#folder@" + object("folder"),
		file + "#tenant@" + object("tenant"),
		file + "#" + w.shape.reader + "@" + oneOf(w.random, person, members, senior, temporary),
		file + "#" + w.shape.reader + "@" + oneOf(w.random, person, temporary),
		file + "#banned@" + oneOf(w.random, person, temporary),
	}
	if w.shape.auditor {
		options = append(options, file+"#auditor@"+person)
	}
	return must(engine.ParseRelationship(pick(w.random, options)))
}

// drawDistinct returns up to n relationships with different keys.
func (w *world) drawDistinct(n int) []engine.Relationship {
	drawn := newModel()
	for range n {
		drawn.put(w.drawRelationship())
	}
	return drawn.alive(nil, w.began)
}

// drawRun returns relationships that are adjacent in the forward or in the reverse index.
func (w *world) drawRun() (run []engine.Relationship) {
	file := w.drawID("file")
	team := w.drawID("team")
	person := w.drawID("person")
	form := w.random.IntN(3)
	for i := range 1 + w.random.IntN(persons) {
		run = append(run, must(engine.ParseRelationship([]string{
			fmt.Sprintf("file:%s#%s@person:%s", file, w.shape.reader, personID(i)),
			fmt.Sprintf("team:%s#member@person:%s", team, personID(i)),
			fmt.Sprintf("file:%s#%s@person:%s", fileID(i), w.shape.reader, person),
		}[form])))
	}
	return run
}

func (w *world) drawFilter() *v1.RelationshipFilter {
	like := w.drawRelationship()
	if stored := w.alive(&v1.RelationshipFilter{ResourceType: w.drawType()}, w.now()); len(stored) > 0 {
		like = pick(w.random, stored)
	}
	f := &v1.RelationshipFilter{ResourceType: like.Resource.Type}
	switch w.random.IntN(3) {
	case 0:
		f.OptionalResourceId = like.Resource.ID
	case 1:
		f.OptionalResourceIdPrefix = like.Resource.ID[:1+w.random.IntN(len(like.Resource.ID))]
	}
	if w.random.IntN(3) > 0 {
		f.OptionalRelation = like.Relation
	}
	if w.random.IntN(2) == 0 {
		f.OptionalSubjectFilter = &v1.SubjectFilter{SubjectType: like.Subject.Type, OptionalSubjectId: oneOf(w.random, "", like.Subject.ID)}
	}
	return f
}

// undoable is the last write, as long as nothing else has changed relationships or their meaning.
type undoable struct {
	revision store.Revision
	before   map[string]engine.Relationship
}

// update touches and deletes relationships in one transaction.
func (w *world) update(touch, remove []engine.Relationship) {
	before := maps.Clone(w.relationships)
	aliveBefore := texts(w.alive(nil, w.now()))
	var updates []*v1.RelationshipUpdate
	for _, r := range touch {
		updates = append(updates, updateOf(v1.RelationshipUpdate_OPERATION_TOUCH, r))
		w.put(r)
	}
	for _, r := range remove {
		updates = append(updates, updateOf(v1.RelationshipUpdate_OPERATION_DELETE, r.Key()))
		w.remove(r)
	}
	w.note("touch %s, delete %s", abbreviate(texts(touch)), abbreviate(texts(remove)))
	written := must(w.sendKeyed(w.primary, writeCall(updates...))).(*v1.WriteRelationshipsResponse)
	w.undoable = nil
	if !slices.Equal(aliveBefore, texts(w.alive(nil, w.now()))) {
		w.undoable = &undoable{must(w.primary.replica.ParseToken(written.WrittenAt.Token)), before}
	}
}

func (w *world) writeSome() {
	all := w.drawDistinct(oneOf(w.random, 1, 4, 30))
	deleted := w.random.IntN(1 + len(all)/2)
	w.random.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	w.update(all[deleted:], all[:deleted])
}

func (w *world) writeAndDeleteRun() {
	run := w.drawRun()
	w.update(run, nil)
	w.update(nil, run)
}

func (w *world) importMany() {
	stream := must(w.primary.Permissions.ImportBulkRelationships(w.ctx))
	request := &v1.ImportBulkRelationshipsRequest{}
	for _, r := range w.drawDistinct(oneOf(w.random, 20, 300)) {
		if _, exists := w.relationships[r.Key().String()]; !exists {
			request.Relationships = append(request.Relationships, must(cli.WireRelationship(r)))
			w.put(r)
		}
	}
	w.note("%d relationships", len(request.Relationships))
	check(stream.Send(request))
	must(stream.CloseAndRecv())
	w.undoable = nil
}

func (w *world) deleteObject() {
	typeName := oneOf(w.random, "person", "team", "folder", "file")
	o := engine.Object{Type: typeName, ID: w.drawID(typeName)}
	w.note("%s", o)
	_, err := w.primary.Transactions.DeleteObject(w.ctx, &pembav1.DeleteObjectRequest{Object: &v1.ObjectReference{ObjectType: o.Type, ObjectId: o.ID}})
	names := func(r engine.Relationship) bool { return r.Resource == o || r.Subject.Object == o }
	count := 0
	for _, r := range w.relationships {
		if names(r) {
			count++
		}
	}
	if count > w.primary.deleteLimit && cli.IsCode(err, codes.InvalidArgument) {
		w.note("too large") // the call is atomic, so it has deleted nothing
		return
	}
	check(err)
	w.removeAll(names)
	w.undoable = nil
}

func (w *world) passTime() {
	w.hours.Add(1)
	w.undoable = nil // whether it restores a relationship that has expired since is not the model's concern
}

func (w *world) schemaOf(s shape) string {
	if w.portal {
		return schemaHeader + portal.Schema + s.schema()
	}
	return schemaHeader + s.schema()
}

func (w *world) writeSchema(s shape, renames ...string) {
	w.shape = s
	w.note("%+v", s)
	must(pembav1.NewSchemaServiceClient(w.primary.Conn).WriteSchemaText(w.ctx, &pembav1.WriteSchemaTextRequest{SchemaText: w.schemaOf(s), Renames: renames}))
	w.undoable = nil
}

func (w *world) changeSchema() {
	next := w.shape
	next.rule = w.random.IntN(len(rules))
	next.auditor = w.random.IntN(2) == 0
	if w.shape.auditor && !next.auditor {
		w.deleteMatching(&v1.RelationshipFilter{ResourceType: "file", OptionalRelation: "auditor"})
	}
	w.writeSchema(next)
}

func (w *world) rename() {
	from := w.shape.reader
	next := w.shape
	next.reader = map[string]string{"reader": "visitor", "visitor": "reader"}[from]
	for _, r := range slices.Collect(maps.Values(w.relationships)) {
		if r.Resource.Type == "file" && r.Relation == from {
			w.remove(r)
			r.Relation = next.reader
			w.put(r)
		}
	}
	w.writeSchema(next, "file#"+from+"="+next.reader)
}

func (w *world) undo() {
	if w.undoable == nil || w.undoable.revision <= w.primary.replica.Status().Floor {
		w.writeAndDeleteRun()
	}
	u := w.undoable
	w.note("revision %d", u.revision)
	selection := &pembav1.UndoSelection{Revisions: []*pembav1.RevisionRange{{First: uint64(u.revision)}}}
	receiveAll(must(w.primary.Changes.Undo(w.ctx, &pembav1.UndoRequest{Selection: selection})))
	w.relationships = u.before
	w.undoable = nil
}

// memberCounter has no expiring relationships, which a counter includes until they are removed.
const memberCounter = "members"

func memberFilter() *v1.RelationshipFilter {
	return &v1.RelationshipFilter{ResourceType: "team", OptionalResourceIdPrefix: "team", OptionalRelation: "member"}
}

func (w *world) toggleCounter() {
	counters := v1.NewExperimentalServiceClient(w.primary.Conn)
	if w.counter {
		must(counters.ExperimentalUnregisterRelationshipCounter(w.ctx, &v1.ExperimentalUnregisterRelationshipCounterRequest{Name: memberCounter}))
	} else {
		must(counters.ExperimentalRegisterRelationshipCounter(w.ctx, &v1.ExperimentalRegisterRelationshipCounterRequest{Name: memberCounter, RelationshipFilter: memberFilter()}))
	}
	w.counter = !w.counter
}

const documentPrefix = "notes/"

func (w *world) changeDocument() {
	key := fmt.Sprint(documentPrefix, w.random.IntN(4))
	if _, exists := w.documents[key]; exists && w.random.IntN(2) == 0 {
		must(w.primary.Documents.DeleteDocument(w.ctx, &pembav1.DeleteDocumentRequest{Key: key}))
		delete(w.documents, key)
		return
	}
	w.documents[key] = fmt.Sprintf("<%d> & \"ü\"\n", w.random.Int())
	must(w.primary.Documents.WriteDocument(w.ctx, &pembav1.WriteDocumentRequest{
		Key: key, DocumentClass: pembav1.DocumentClass_DOCUMENT_CLASS_OPEN, Value: structpb.NewStringValue(w.documents[key]),
	}))
}

// changeStore writes and deletes a run of tuples in a store, which it may first create or then delete.
func (w *world) changeStore() {
	stores := w.primary.OpenFGA
	if len(w.stores) == 0 || w.random.IntN(4) == 0 {
		w.createStore()
	}
	id := pick(w.random, slices.Sorted(maps.Keys(w.stores)))
	request := &fga.WriteRequest{StoreId: id, Writes: &fga.WriteRequestWrites{}, Deletes: &fga.WriteRequestDeletes{}}
	tuples := slices.Clone(w.stores[id])
	object := fmt.Sprint("page:", w.random.IntN(2))
	for i := range 1 + w.random.IntN(40) {
		user := fmt.Sprintf("user:%02d@example.com", i)
		if at := slices.Index(tuples, object+" "+user); at >= 0 {
			request.Deletes.TupleKeys = append(request.Deletes.TupleKeys, &fga.TupleKeyWithoutCondition{Object: object, Relation: "viewer", User: user})
			tuples = slices.Delete(tuples, at, at+1)
		} else {
			request.Writes.TupleKeys = append(request.Writes.TupleKeys, &fga.TupleKey{Object: object, Relation: "viewer", User: user})
			tuples = append(tuples, object+" "+user)
		}
	}
	w.note("write %d and delete %d tuples", len(request.Writes.TupleKeys), len(request.Deletes.TupleKeys))
	if len(request.Writes.TupleKeys) == 0 {
		request.Writes = nil
	}
	if len(request.Deletes.TupleKeys) == 0 {
		request.Deletes = nil
	}
	must(stores.Write(w.ctx, request))
	w.stores[id] = slices.Sorted(slices.Values(tuples))
	if w.random.IntN(6) == 0 {
		w.note("delete the store")
		must(stores.DeleteStore(w.ctx, &fga.DeleteStoreRequest{StoreId: id}))
		delete(w.stores, id)
	}
}

func (w *world) createStore() {
	id := must(w.primary.OpenFGA.CreateStore(w.ctx, &fga.CreateStoreRequest{Name: "pages"})).Id
	must(w.primary.OpenFGA.WriteAuthorizationModel(w.ctx, &fga.WriteAuthorizationModelRequest{
		StoreId: id, SchemaVersion: "1.1",
		TypeDefinitions: []*fga.TypeDefinition{{Type: "user"}, {
			Type:      "page",
			Relations: map[string]*fga.Userset{"viewer": {Userset: &fga.Userset_This{This: &fga.DirectUserset{}}}},
			Metadata:  &fga.Metadata{Relations: map[string]*fga.RelationMetadata{"viewer": {DirectlyRelatedUserTypes: []*fga.RelationReference{{Type: "user"}}}}},
		}},
	}))
	w.stores[id] = nil
}

// createCompany writes relationships, documents and audit records. The portal chooses their ids,
// so the model adopts its relationships, which every later copy must then have.
func (w *world) createCompany() {
	if !w.portal {
		return
	}
	operators := portalv1.NewOperatorServiceClient(w.primary.Conn)
	name := fmt.Sprint("company", w.random.Uint32())
	admin := "admin@" + name + ".example.com"
	id := must(operators.CreateCompany(w.ctx, &portalv1.CreateCompanyRequest{Name: name, AdministratorEmail: admin, AdministratorGivenName: "Ana"})).Company.Id
	must(operators.CreateSubscription(w.ctx, &portalv1.CreateSubscriptionRequest{CompanyId: id, Service: portalv1.Service_SERVICE_MODELER, Licences: 5, OwnerEmail: admin}))
	w.companies[id] = name
	for _, r := range w.export(w.primary, "") {
		if !isOwnType(r.Resource.Type) {
			w.put(r)
		}
	}
	w.undoable = nil
}

func receiveAll[T any](stream interface{ Recv() (T, error) }) (all []T) {
	for {
		message, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return all
		}
		check(err)
		all = append(all, message)
	}
}

func abbreviate(items []string) string {
	const shown = 3
	if len(items) <= shown {
		return fmt.Sprint(items)
	}
	return fmt.Sprintf("%v and %d more", items[:shown], len(items)-shown)
}
