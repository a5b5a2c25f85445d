package portal

import (
	"context"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/internal/store"
)

// A job title exists while a user has it or a group contains its holders. Its name is
// reserved like that of a group (see groupNameDoc). Each change to the
// holders of a title writes the title's document, and changes to the title's groups
// depend on that document: subscription_license.go says why.

// titles plans changes to the job titles of users. It must be finished before the
// licenses are counted.
type titles struct {
	*view
	action *action
	states map[string]*titleState // by the name in lower case
}

// titleState is a title as the plan leaves it so far.
type titleState struct {
	id             string
	doc            titleDoc
	claim          groupNameDoc   // of its name, as stored
	supplied       bool           // a directory gives it to a user
	version, named store.Revision // of its document and of its name; 0: none yet
	changed        bool
}

func (v *view) titles(a *action) *titles {
	return &titles{view: v, action: a, states: map[string]*titleState{}}
}

// move plans to change a user's title ("" for none), and returns the title in its stored
// spelling, which is that of its first holder. If it returns an error, nothing has
// changed.
func (t *titles) move(userID, from, to string) (string, error) {
	if from != "" && strings.EqualFold(from, to) {
		s, err := t.state(from)
		if err != nil {
			return "", err
		}
		return s.doc.Name, nil
	}
	var old, now *titleState
	var err error
	if from != "" {
		if old, err = t.state(from); err != nil {
			return "", err
		}
	}
	if to != "" {
		if now, err = t.state(to); err != nil {
			return "", err
		}
	}
	who := subject(user(userID), "")
	if old != nil {
		old.changed = true
		old.doc.Holders = max(old.doc.Holders, 1) - 1
		t.action.relation(store.Delete, jobTitle(old.id), "holder", who)
	}
	if now == nil {
		return "", nil
	}
	now.changed = true
	now.doc.Holders++
	now.supplied = t.caller.Scim != ""
	t.action.relation(store.Create, jobTitle(now.id), "holder", who)
	return now.doc.Name, nil
}

// state returns the title of a name, which may be new.
func (t *titles) state(name string) (*titleState, error) {
	key := strings.ToLower(name)
	if s := t.states[key]; s != nil {
		return s, nil
	}
	var taken groupNameDoc
	named, err := t.document(groupNameKey(t.caller.Company, name), &taken)
	if err != nil {
		return nil, err
	}
	if taken.Group != "" && taken.Title == "" && !taken.DirectoryGroup && t.caller.Scim == "" {
		return nil, &Error{Code: Taken, Field: "job_title", Rule: "10", Msg: "job_title: there is a group of that name; a job title and a group cannot share a name"}
	}
	s := &titleState{id: taken.Title, claim: taken, named: named, doc: titleDoc{Name: name}}
	if s.id == "" {
		s.id = newID()
	} else if s.version, err = t.document(titleKey(t.caller.Company, s.id), &s.doc); err != nil {
		return nil, err
	}
	t.states[key] = s
	return s, nil
}

// finish plans the documents of the changed titles: new ones are created, and those
// without holders are deleted.
func (t *titles) finish() error {
	var names []string
	for name, s := range t.states {
		if s.changed {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	for _, name := range names {
		if err := t.keep(t.states[name]); err != nil {
			return err
		}
	}
	return nil
}

func (t *titles) keep(s *titleState) error {
	of := t.caller.Company
	a := t.action
	key := titleKey(t.caller.Company, s.id)
	if s.doc.Holders > 0 {
		claim := s.claim
		claim.Title = s.id
		claim.DirectoryTitle = claim.DirectoryTitle || s.supplied
		if claim != s.claim {
			a.document(at(s.named, claim.update(groupNameKey(of, s.doc.Name))))
		}
		if s.version == 0 {
			a.relation(store.Create, jobTitle(s.id), "company", subject(company(of), ""))
		}
		a.document(at(s.version, put(key, s.doc)))
		return nil
	}
	in, err := collect(t.resources(subject(jobTitle(s.id), "holder"), "group", "direct_member"))
	switch {
	case err != nil || s.version == 0:
		return err
	case len(in) > 0:
		a.document(at(s.version, put(key, s.doc)))
		return nil
	}
	t.ends(s)
	return nil
}

// ends plans to delete a title that nobody has.
func (t *titles) ends(s *titleState) {
	of := t.caller.Company
	a := t.action
	claim := s.claim
	claim.Title = ""
	claim.DirectoryTitle = false
	a.document(at(s.version, drop(titleKey(of, s.id))), at(s.named, claim.update(groupNameKey(of, s.doc.Name))))
	a.relation(store.Delete, jobTitle(s.id), "company", subject(company(of), ""))
}

// settle completes a plan that may have changed the titles of users.
func (v *view) settle(ctx context.Context, a *action, t *titles) error {
	if err := t.finish(); err != nil {
		return err
	}
	return v.planLicenses(ctx, a)
}
