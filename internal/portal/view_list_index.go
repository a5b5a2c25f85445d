package portal

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/format/normalize"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// listIndex is an in-memory index by which lists of people and workspaces are searched
// and sorted. It is exact at one revision: before a list is read, the rows that have
// changed since are read again. It plays no part in authorization: the engine decides at
// the same revision who may see a row and what they may do with it.
type listIndex struct {
	mu         sync.RWMutex
	revision   store.Revision                   // 0: not loaded yet
	people     map[string]map[string]*personRow // by company and user
	workspaces map[string]map[string]*workspaceRow
	companies  map[string]string // name by id

	// userCounts has a *sync.Map for each company, with the number of users of each listed workspace.
	// Lists fill it under the read lock, and a change of the company's countedRelationships discards it.
	userCounts sync.Map
}

// personRow is a user in the directory. Rows are replaced, never changed.
type personRow struct {
	id          string
	doc         userDoc
	version     store.Revision
	seen        seenDoc
	search      string // folded text that searches match
	byName      string // folded name that lists are sorted by
	deactivated bool
	admin       bool
	factor      bool              // has a second factor
	roles       map[string]string // direct ones by subscription: "owner", "viewer", "user"
}

// person converts the row for lists of other things.
func (r *personRow) person() *portalv1.Person {
	return &portalv1.Person{Id: r.id, Email: r.doc.Email, GivenName: r.doc.GivenName, Surname: r.doc.Surname, Active: !r.deactivated}
}

// workspaceRow is a workspace in the directory. Rows are replaced, never changed.
type workspaceRow struct {
	id      string
	doc     workspaceDoc
	version store.Revision
	name    string   // folded, for sorting
	search  string   // folded text that searches match
	owners  []string // ids of users
}

// listing is a directory that is locked against changes, with a view of the same
// revision. The caller must close it.
type listing struct {
	*view
	listIndex *listIndex
}

func (l *listing) close() {
	l.listIndex.mu.RUnlock()
	l.view.close()
}

// list returns the directory and a view of the same revision, which is as fresh as that
// of read.
func (p *Portal) list(ctx context.Context) (*listing, error) {
	v, err := p.read(ctx)
	if err != nil {
		return nil, err
	}
	d := &p.listIndex
	for {
		d.mu.RLock()
		if d.revision == v.snap.Revision() {
			return &listing{v, d}, nil
		}
		ahead := d.revision > v.snap.Revision()
		d.mu.RUnlock()
		if ahead { // another request has updated it: read at its revision
			v.close()
			if v, err = p.readAt(ctx, replica.Consistency{Mode: replica.MinimizeLatency}); err != nil {
				return nil, err
			}
		}
		if err := d.follow(ctx, v); err != nil {
			v.close()
			return nil, err
		}
	}
}

// follow updates the directory to the revision of a view, if it is behind.
func (d *listIndex) follow(ctx context.Context, v *view) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.revision >= v.snap.Revision() {
		return nil
	}
	changed, err := d.changed(ctx, v)
	if _, expired := errors.AsType[*store.ExpiredRevisionError](err); expired || d.revision == 0 {
		d.userCounts.Clear()
		return d.load(ctx, v)
	}
	if err != nil {
		return err
	}
	if err := d.invalidateUserCounts(v, changed.counted); err != nil {
		return err
	}
	for key := range changed.people {
		if err := d.readPerson(v, key.company, key.id); err != nil {
			return err
		}
	}
	for key := range changed.workspaces {
		if err := d.readWorkspace(v, key.company, key.id); err != nil {
			return err
		}
	}
	for id := range changed.companies {
		if err := d.readCompany(v, id); err != nil {
			return err
		}
	}
	d.revision = v.snap.Revision()
	return nil
}

type rowKey struct{ company, id string }

// changes are the rows that may have changed.
type changes struct {
	people, workspaces map[rowKey]bool
	companies          map[string]bool
	counted            map[engine.Object]bool // resources of countedRelationships
}

// changed collects the rows that may have changed between the revisions of the directory
// and the view.
func (d *listIndex) changed(ctx context.Context, v *view) (*changes, error) {
	c := &changes{people: map[rowKey]bool{}, workspaces: map[rowKey]bool{}, companies: map[string]bool{}, counted: map[engine.Object]bool{}}
	if d.revision == 0 {
		return c, nil
	}
	for record, err := range v.snap.Records(ctx, d.revision, nil) {
		if err != nil {
			return nil, err
		}
		for doc := range record.Documents(DocumentPrefix + "c/") {
			c.document(doc.Key)
		}
		for change := range record.Changes(countedRelationships) {
			c.counted[change.Relationship.Resource] = true
		}
		for change := range record.Changes(shownInRows) {
			if err := c.relationship(v, &change.Relationship); err != nil {
				return nil, err
			}
		}
	}
	return c, nil
}

// document adds the row that a document belongs to.
func (c *changes) document(key string) {
	company, kind, id := splitKey(key)
	switch kind {
	case "company":
		c.companies[company] = true
	case "user", "seen", "factors":
		c.people[rowKey{company, id}] = true
	case "workspace":
		c.workspaces[rowKey{company, id}] = true
	}
}

// splitKey splits the key of a company's document into the company's id, the kind of
// document and its id. The company is empty for other documents.
func splitKey(key string) (company, kind, id string) {
	rest, ok := strings.CutPrefix(key, DocumentPrefix+"c/")
	if !ok {
		return "", "", ""
	}
	company, rest, _ = strings.Cut(rest, "/")
	kind, id, _ = strings.Cut(rest, "/")
	return company, kind, id
}

var (
	userSubjects = &store.SubjectFilter{Type: "user", Relation: new("")}
	shownInRows  = store.Select(
		store.Filter{ResourceType: "company", Subject: userSubjects},
		store.Filter{ResourceType: "subscription", Subject: userSubjects},
		store.Filter{ResourceType: "model", Relation: "owner", Subject: userSubjects},
		store.Filter{ResourceType: "project", Relation: "owner", Subject: userSubjects},
	)
)

// relationship adds the row that shows a relationship of shownInRows.
func (c *changes) relationship(v *view, r *engine.Relationship) error {
	of, err := v.owningCompany(r.Resource)
	if err != nil {
		return err
	}
	switch r.Resource.Type {
	case "company", "subscription":
		c.people[rowKey{of, r.Subject.ID}] = true
	case "model", "project":
		c.workspaces[rowKey{of, r.Resource.ID}] = true
	}
	return nil
}

// load reads everything from the store.
func (d *listIndex) load(ctx context.Context, v *view) error {
	d.people = map[string]map[string]*personRow{}
	d.workspaces = map[string]map[string]*workspaceRow{}
	d.companies = map[string]string{}
	for doc, err := range v.snap.Documents(ctx, DocumentPrefix+"c/", "") {
		if err != nil {
			return err
		}
		company, kind, id := splitKey(doc.Key)
		switch kind {
		case "company":
			err = d.setCompany(company, doc)
		case "user":
			err = d.setPerson(company, id, doc)
		case "seen":
			if row := d.people[company][id]; row != nil { // "seen" comes before "user"
				err = decode(doc, &row.seen)
			} else {
				row = &personRow{id: id}
				err = decode(doc, &row.seen)
				d.put(company, row)
			}
		case "workspace":
			err = d.setWorkspace(company, id, doc)
		}
		if err != nil {
			return err
		}
	}
	if err := d.loadFactors(ctx, v); err != nil {
		return err
	}
	if err := d.loadRoles(ctx, v); err != nil {
		return err
	}
	if err := d.loadOwners(ctx, v); err != nil {
		return err
	}
	d.revision = v.snap.Revision()
	return nil
}

// loadFactors reads who has a second factor.
func (d *listIndex) loadFactors(ctx context.Context, v *view) error {
	for of, people := range d.people {
		for doc, err := range v.snap.Documents(ctx, factorsKey(of, ""), "") {
			if err != nil {
				return err
			}
			var factors factorsDoc
			if err := decode(doc, &factors); err != nil {
				return err
			}
			if _, _, id := splitKey(doc.Key); people[id] != nil {
				people[id].factor = !factors.none()
			}
		}
	}
	return nil
}

// loadRoles reads the roles of all people from relationships.
func (d *listIndex) loadRoles(ctx context.Context, v *view) error {
	for id := range d.people {
		for _, relation := range []string{"deactivated", "administrator"} {
			for u, err := range v.subjects(company(id), relation, "user", "") {
				if err != nil {
					return err
				}
				if row := d.people[id][u]; row != nil {
					row.deactivated = row.deactivated || relation == "deactivated"
					row.admin = row.admin || relation == "administrator"
				}
			}
		}
		subs, err := v.subscriptionsOf(id)
		if err != nil {
			return err
		}
		for _, sub := range subs {
			for _, relation := range []string{"participant", "viewer", "owner"} {
				for u, err := range v.subjects(subscription(sub), relation, "user", "") {
					if err != nil {
						return err
					}
					if row := d.people[id][u]; row != nil {
						row.setRole(sub, relation)
					}
				}
			}
		}
	}
	return ctx.Err()
}

// loadOwners reads the owners of all workspaces.
func (d *listIndex) loadOwners(ctx context.Context, v *view) error {
	rows := map[engine.Object]*workspaceRow{}
	for _, of := range d.workspaces {
		for id, row := range of {
			rows[engine.Object{Type: row.doc.Kind, ID: id}] = row
		}
	}
	for kind := range workspaceRoles {
		for r, err := range v.snap.Relationships(ctx, store.Filter{ResourceType: kind, Relation: roleOwner}, nil) {
			if err != nil {
				return err
			}
			if row := rows[r.Resource]; row != nil {
				row.owners = append(row.owners, r.Subject.ID)
			}
		}
	}
	return nil
}

// setRole records a role. Call it in the order participant, viewer, owner: the last one
// wins.
func (r *personRow) setRole(sub, relation string) {
	if r.roles == nil {
		r.roles = map[string]string{}
	}
	if relation == "participant" {
		relation = roleUser
	}
	r.roles[sub] = relation
}

func (d *listIndex) setCompany(id string, doc store.Document) error {
	var c companyDoc
	err := decode(doc, &c)
	d.companies[id] = c.Name
	return err
}

func (d *listIndex) setPerson(company, id string, doc store.Document) error {
	row := &personRow{id: id, version: doc.Version}
	if old := d.people[company][id]; old != nil {
		row.seen = old.seen
	}
	if err := decode(doc, &row.doc); err != nil {
		return err
	}
	u := &row.doc
	if u.Erasure == erasureFinished {
		delete(d.people[company], id)
		return nil
	}
	row.byName = normalize.Fold(u.name())
	row.search = u.searchText()
	d.put(company, row)
	return nil
}

// searchText is the folded text in which searches find a user.
func (u *userDoc) searchText() string {
	return normalize.Fold(u.GivenName + " " + u.Surname + "\n" + u.Email + "\n" + u.JobTitle)
}

func (d *listIndex) put(company string, row *personRow) {
	if d.people[company] == nil {
		d.people[company] = map[string]*personRow{}
	}
	d.people[company][row.id] = row
}

func (d *listIndex) setWorkspace(company, id string, doc store.Document) error {
	row := &workspaceRow{id: id, version: doc.Version}
	if err := decode(doc, &row.doc); err != nil {
		return err
	}
	row.name = normalize.Fold(row.doc.Name)
	row.search = row.name + "\n" + normalize.Fold(row.doc.Description)
	if d.workspaces[company] == nil {
		d.workspaces[company] = map[string]*workspaceRow{}
	}
	d.workspaces[company][id] = row
	return nil
}

// readPerson reads the row of one user again.
func (d *listIndex) readPerson(v *view, of, id string) error {
	doc, ok, err := v.snap.Document(userKey(of, id))
	if err != nil {
		return err
	}
	delete(d.people[of], id)
	if !ok {
		return nil
	}
	if err := d.setPerson(of, id, doc); err != nil {
		return err
	}
	row := d.people[of][id]
	if row == nil { // erased
		return nil
	}
	if _, err := v.document(seenKey(of, id), &row.seen); err != nil {
		return err
	}
	factors, _, err := v.factors(of, id)
	if err != nil {
		return err
	}
	row.factor = !factors.none()
	s := subject(user(id), "")
	if row.deactivated, err = v.has(company(of), "deactivated", s); err != nil {
		return err
	}
	if row.admin, err = v.has(company(of), "administrator", s); err != nil {
		return err
	}
	for _, relation := range []string{"participant", "viewer", "owner"} {
		for sub, err := range v.resources(s, "subscription", relation) {
			if err != nil {
				return err
			}
			row.setRole(sub, relation)
		}
	}
	return nil
}

func (d *listIndex) readWorkspace(v *view, of, id string) error {
	doc, ok, err := v.snap.Document(workspaceKey(of, id))
	if err != nil {
		return err
	}
	delete(d.workspaces[of], id)
	if !ok {
		return nil
	}
	if err := d.setWorkspace(of, id, doc); err != nil {
		return err
	}
	row := d.workspaces[of][id]
	row.owners, err = v.holders(engine.Object{Type: row.doc.Kind, ID: id}, roleOwner)
	return err
}

func (d *listIndex) readCompany(v *view, id string) error {
	doc, ok, err := v.snap.Document(companyKey(id))
	if err != nil || !ok {
		return err
	}
	return d.setCompany(id, doc)
}

// decode parses the value of a document.
func decode(doc store.Document, value any) error {
	if err := json.Unmarshal(doc.Value, value); err != nil {
		return fmt.Errorf("document %q: %w", doc.Key, err)
	}
	return nil
}
