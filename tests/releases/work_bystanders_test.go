package releases

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/engine"
)

// disturbance is an operation of an administrator on the tenant acme, beside which a bystander
// works on the tenant globex.
type disturbance struct {
	name    string
	records int // of acme, which are stored before the bystander begins
	prepare []action
	work    []action
	blocks  bool // whether it keeps the log busy for so long that grants must time out
}

// disturbances lists the operations. Each gets a new cluster on each side. None changes who may
// view a document.
func disturbances() []disturbance {
	const stored = 25_000
	allRecords := filter{resourceType: "record", prefix: "acme/"}
	return []disturbance{
		{name: "import", work: []action{importRecords(0, 6*stored)}},
		{name: "replacement", records: stored, work: []action{importRecords(stored/2, 2*stored, "--replace", "record:acme/%", "--yes")}},
		{name: "cascade", records: stored, work: []action{cli("relationship", "delete-object", "archive:acme/old", "--cascade", "record#archive", "--yes")}},
		{name: "undo", records: stored, prepare: []action{deleteMatches(overCLI, allRecords)}, work: []action{undoDeletes()}},
		{name: "plan", records: 2 * stored, work: []action{planSchema(changedSchema())}},
		{name: "unread-stream", records: stored, work: []action{leaveExportUnread(5 * time.Second)}},
		{name: "schema-change", records: stored, work: []action{writeSchema(overCLI, changedSchema()), writeSchema(overCLI, bystanderSchema)}},
		{name: "first-ban", work: []action{touchAndDelete("folder:acme/root#banned@user:outsider")}},
		{name: "first-guest", work: []action{touchAndDelete("tenant:acme#guest@user:visitor")}},
		{name: "backup", records: 2 * stored, work: []action{cli("backup", "create", "plain.backup"), cli("backup", "create", "compressed.backup", "--compress")}},
		{name: "leader-transfer", work: slices.Repeat([]action{transferLeadership()}, 4)},
		{name: "long-writes", prepare: []action{storeSlowGates()}, work: slices.Repeat([]action{writeUnderSlowGuards()}, 3), blocks: true},
	}
}

func bystanderScenarios() []scenario {
	var list []scenario
	for _, d := range disturbances() {
		list = append(list, scenario{family: "bystanders", variant: d.name, clustered: true, work: d.compare})
	}
	return list
}

// compare gives the sides the machine in turn, because one cluster would disturb the other.
func (d disturbance) compare(r *run) {
	old, oldErr := d.observe(r, r.builds.old)
	if oldErr != nil {
		r.t.Logf("the release refuses the operation: %s", abbreviate(oldErr.Error()))
	}
	new, err := d.observe(r, r.builds.new)
	if err != nil {
		r.t.Fatalf("the operation was refused: %v", err)
	}
	if d.blocks && new.timedOut == 0 {
		r.t.Error("no grant timed out, so none could follow its revocation: make the operation slower")
	}
	r.judge.observed(r, old, new)
}

// observe returns what the bystander saw, or the refusal of the operation.
func (d disturbance) observe(r *run, p programs) (*observation, error) {
	operator, key := r.startCluster(p)
	defer operator.stopCluster()
	setup := []action{writeSchema(overGRPC, bystanderSchema), importAll(overCLI, bystanderWorld())}
	if d.records > 0 {
		setup = append(setup, importRecords(0, d.records))
	}
	must(r.t, performAll(operator, append(setup, d.prepare...)))

	b, err := startBystander(operator, key)
	must(r.t, err)
	err = performAll(operator, d.work)
	seen := b.finish()
	if err != nil {
		return nil, err
	}
	return seen, nil
}

func performAll(s *side, actions []action) error {
	for _, a := range actions {
		if _, err := a.do(s); err != nil {
			return fmt.Errorf("%s: %w", abbreviate(a.input), err)
		}
	}
	return nil
}

// Only the permission sets of documents are followed, so that the reader keeps up with large
// changes, which are made to records.
const bystanderSchema = `
caveat slow(xs list<int>) { xs.all(a, xs.all(b, a + b >= 0)) }
definition user {}
definition group {
	relation member: user
}
definition organization {
	relation admin: user
}
definition tenant {
	relation organization: organization
	relation member: user
	relation guest: user
	permission access = member + guest + organization->admin
}
definition folder {
	relation parent: folder
	relation banned: user
	permission blocked = banned + parent->blocked
}
definition document {
	relation tenant: tenant
	relation parent: folder
	relation viewer: user | group#member
	permission view = (viewer & tenant->access) - parent->blocked
}
definition archive {
	relation keeper: user
}
definition record {
	relation archive: archive
	relation viewer: user | user with slow
	permission view = viewer
}
`

func changedSchema() string {
	return strings.Replace(bystanderSchema, "permission view = viewer\n", "permission view = viewer + archive->keeper\n", 1)
}

// In both tenants, user u may view document d if both have the same remainder by worldGroups.
const (
	worldGroups     = 4
	worldUsers      = 20
	acmeDocuments   = 1000
	globexDocuments = 20
)

func worldDocuments() map[string]int {
	return map[string]int{"acme": acmeDocuments, "globex": globexDocuments}
}

func mayView(user, document int) bool { return user%worldGroups == document%worldGroups }

func bystanderWorld() []engine.Relationship {
	world := []engine.Relationship{parsed("archive:acme/old#keeper@user:acme/0")}
	for tenant, documents := range worldDocuments() {
		world = append(world, parsed("folder:%[1]s/inner#parent@folder:%[1]s/root", tenant))
		for user := range worldUsers {
			world = append(world,
				parsed("tenant:%[1]s#member@user:%[1]s/%[2]d", tenant, user),
				parsed("group:%[1]s/%[3]d#member@user:%[1]s/%[2]d", tenant, user, user%worldGroups))
		}
		for document := range documents {
			world = append(world,
				parsed("document:%[1]s/%[2]d#tenant@tenant:%[1]s", tenant, document),
				parsed("document:%[1]s/%[2]d#parent@folder:%[1]s/inner", tenant, document),
				parsed("document:%[1]s/%[2]d#viewer@group:%[1]s/%[3]d#member", tenant, document, document%worldGroups))
		}
	}
	return append(world, revocableGrants()...)
}

// parsed returns the relationship whose text is formatted.
func parsed(format string, args ...any) engine.Relationship {
	r, err := engine.ParseRelationship(fmt.Sprintf(format, args...))
	if err != nil {
		panic(err) // the work has only valid relationships
	}
	return r
}

func cli(args ...string) action {
	return action{strings.Join(args, " "), func(s *side) (any, error) { return s.command(args...) }}
}

// importRecords imports two relationships for each record in a range.
func importRecords(from, to int, flags ...string) action {
	return action{fmt.Sprintf("import of records %d to %d %v", from, to, flags), func(s *side) (any, error) {
		var file strings.Builder
		for i := from; i < to; i++ {
			id := uint32(i) * 2654435761 // scattered, as generated ids are
			fmt.Fprintf(&file, "record:acme/%08x#archive@archive:acme/old\nrecord:acme/%08[1]x#viewer@user:acme/%d\n", id, i%1000)
		}
		if err := s.writeFile("records.txt", file.String()); err != nil {
			return nil, err
		}
		return s.command(append([]string{"relationship", "import", "records.txt"}, flags...)...)
	}}
}

func undoDeletes() action {
	return action{"undo of the operator's deletes", func(s *side) (any, error) {
		changes, err := s.command("relationship", "changes", "--actor", "operator", "--kind", "deleted")
		if err != nil {
			return nil, err
		}
		args := []string{"relationship", "undo", "--yes"}
		for _, change := range changes {
			args = append(args, fmt.Sprint(field(change, "revision")))
		}
		return s.command(args...)
	}}
}

func planSchema(schema string) action {
	return action{"schema plan", func(s *side) (any, error) {
		if err := s.writeFile("next.zed", schema); err != nil {
			return nil, err
		}
		return s.command("schema", "plan", "next.zed")
	}}
}

// leaveExportUnread reads the first page of an export, and cancels it after a pause.
func leaveExportUnread(pause time.Duration) action {
	return action{"unread export", func(s *side) (any, error) {
		follower := s.followers[0]
		ctx, cancel := context.WithCancel(follower.authorized(s.ctx))
		defer cancel()
		stream, err := v1.NewPermissionsServiceClient(follower.conn).ExportBulkRelationships(ctx, &v1.ExportBulkRelationshipsRequest{Consistency: latest()})
		if err != nil {
			return nil, err
		}
		if _, err := stream.Recv(); err != nil {
			return nil, err
		}
		time.Sleep(pause)
		return nil, nil
	}}
}

// touchAndDelete makes a relationship the first of its kind, and then the last.
func touchAndDelete(text string) action {
	list := []engine.Relationship{parsed("%s", text)}
	return action{text, func(s *side) (any, error) {
		return nil, performAll(s, []action{write(overCLI, opTouch, list), write(overCLI, opDelete, list)})
	}}
}

// transferLeadership alternates between two members, so that the bystander's remains a follower.
func transferLeadership() action {
	return action{"leader transfer", func(s *side) (any, error) {
		successor := s
		if s.leads() {
			successor = s.followers[1]
		}
		id, _, err := successor.memberID()
		if err != nil {
			return nil, err
		}
		return s.command("cluster", "transfer-leader", id)
	}}
}

// slowGates is the number of guards in a long write. Each evaluates a caveat with a quadratic cost.
const slowGates = 16

func storeSlowGates() action {
	var gates []engine.Relationship
	for i := range slowGates {
		gate := parsed("record:acme/gate%d#viewer@user:acme/0", i)
		gate.Trait = &engine.Trait{Caveat: "slow", Context: object{"xs": slices.Repeat([]any{i}, 300)}}
		gates = append(gates, gate)
	}
	return write(overGRPC, opTouch, gates)
}

func writeUnderSlowGuards() action {
	var guards []any
	for i := range slowGates {
		guards = append(guards, object{
			"requirement": "REQUIREMENT_MUST_HOLD", "permission": "view",
			"resource": object{"objectType": "record", "objectId": fmt.Sprint("acme/gate", i)},
			"subject":  object{"object": object{"objectType": "user", "objectId": "acme/0"}},
		})
	}
	touch := requestJSON(update(opTouch, parsed("record:acme/guarded#viewer@user:acme/0")))
	return action{"write under slow guards", func(s *side) (any, error) {
		return s.post("/pemba/v1/transactions/write", object{"guards": guards, "updates": []any{touch}})
	}}
}
