package portal

import (
	"fmt"

	"github.com/pemba-authz/pemba/internal/store"
)

// takeGroupName claims a name for a group. It refuses the name of another group, and that
// of a job title unless a directory supplies either (rule 10).
func (v *view) takeGroupName(a *action, name, id string) error {
	key := groupNameKey(v.caller.Company, name)
	var claim groupNameDoc
	version, err := v.document(key, &claim)
	switch {
	case err != nil:
		return err
	case claim.Group != "" && claim.Group != id:
		return &Error{Code: Taken, Field: "name", Rule: "10", Msg: fmt.Sprintf("name: the group “%s” already exists", name)}
	case claim.Title != "" && !claim.DirectoryTitle && v.caller.Scim == "":
		return &Error{Code: Taken, Field: "name", Rule: "10", Msg: fmt.Sprintf("name: “%s” is a job title; choose another name for a group of its holders", name)}
	}
	claim.Group = id
	claim.DirectoryGroup = v.caller.Scim != ""
	a.document(at(version, claim.update(key)))
	return nil
}

// releaseGroupName frees the name of a group. A job title of that name keeps it.
func (v *view) releaseGroupName(a *action, name string) error {
	key := groupNameKey(v.caller.Company, name)
	var claim groupNameDoc
	version, err := v.document(key, &claim)
	claim.Group = ""
	claim.DirectoryGroup = false
	a.document(at(version, claim.update(key)))
	return err
}

// moveGroupName plans the claims of a renamed group.
func (v *view) moveGroupName(a *action, id, from, to string) error {
	if groupNameKey(v.caller.Company, from) == groupNameKey(v.caller.Company, to) {
		return nil
	}
	if err := v.takeGroupName(a, to, id); err != nil {
		return err
	}
	return v.releaseGroupName(a, from)
}

// update writes a claim, or deletes it if nothing has the name.
func (d groupNameDoc) update(key string) store.DocumentUpdate {
	if d.Group == "" && d.Title == "" {
		return drop(key)
	}
	return put(key, d)
}
