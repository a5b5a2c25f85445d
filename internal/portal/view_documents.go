package portal

import (
	"encoding/json"
	"strings"
	"time"

	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/store"
)

// DocumentPrefix begins the keys of all documents of the portal. Nothing else writes
// there.
const DocumentPrefix = apiconv.PortalDocuments

// Keys of documents. Each company has its own prefix, so that a list, export or search of
// one company never reads another's documents.
const companyPrefixes = apiconv.PortalCompanies

func companyPrefix(company string) string       { return companyPrefixes + company + "/" }
func companyKey(company string) string          { return companyPrefix(company) + "company" }
func userKey(company, id string) string         { return companyPrefix(company) + "user/" + id }
func seenKey(company, id string) string         { return companyPrefix(company) + "seen/" + id }
func subscriptionKey(company, id string) string { return companyPrefix(company) + "subscription/" + id }
func seatsKey(company, id string) string        { return companyPrefix(company) + "seats/" + id }
func workspaceKey(company, id string) string    { return companyPrefix(company) + "workspace/" + id }
func diagramKey(company, id string) string      { return companyPrefix(company) + "diagram/" + id }
func groupKey(company, id string) string        { return companyPrefix(company) + "group/" + id }
func groupGraphKey(company string) string       { return companyPrefix(company) + "group-graph" }
func titleKey(company, id string) string        { return companyPrefix(company) + "title/" + id }
func policiesKey(company string) string         { return companyPrefix(company) + "policies" }
func auditChain(company string) string          { return DocumentPrefix + "audit/" + company }

// emailKey is the key of the claim to an e-mail address. Only the owner of this document
// may use the address, so it is unique in the whole installation, whatever its case.
func emailKey(email string) string { return DocumentPrefix + "email/" + strings.ToLower(email) }

// groupNameKey is the key of the claim to a name, which only one group and one job title of a
// company may have.
func groupNameKey(company, name string) string {
	return companyPrefix(company) + "group-name/" + strings.ToLower(name)
}

type companyDoc struct {
	Name    string    `json:"name"`
	Created time.Time `json:"created"`
}

type userDoc struct {
	Email        string    `json:"email"`
	GivenName    string    `json:"given_name"`
	Surname      string    `json:"surname"`
	JobTitle     string    `json:"job_title,omitempty"`
	ManagerEmail string    `json:"manager_email,omitempty"`
	Created      time.Time `json:"created"`

	// How the company's directory identifies the user, see scim_people.go.
	UserName   string `json:"user_name,omitempty"` // "": the e-mail address
	ExternalID string `json:"external_id,omitempty"`
	Removed    bool   `json:"removed,omitempty"` // the directory deleted the user, who has been deactivated since

	Erasure string `json:"erasure,omitempty"` // erasureBegun or erasureFinished; implies Removed
}

// name returns how sentences call a user.
func (u *userDoc) name() string {
	if name := strings.TrimSpace(u.GivenName + " " + u.Surname); name != "" {
		return name
	}
	return u.Email
}

// emailDoc says who owns an e-mail address.
type emailDoc struct {
	Company string `json:"company"`
	User    string `json:"user"`
}

// seenDoc says when a user was last active. Users who never signed in have none.
type seenDoc struct {
	At time.Time `json:"at"`
}

type subscriptionDoc struct {
	Service  string    `json:"service"` // id of the service
	Licenses uint32    `json:"licences"`
	Created  time.Time `json:"created"`
	Ended    time.Time `json:"ended,omitzero"` // see subscription_end.go
}

func (d *subscriptionDoc) ended() bool { return !d.Ended.IsZero() }

// seatsDoc counts who is included in a subscription. Every change of that also writes
// this document, on condition that its version has not changed, so that two changes
// cannot both use the last license. See subscription_license.go.
type seatsDoc struct {
	Used   uint32 `json:"used"`   // users who are included, directly or through groups, active or not
	Direct uint32 `json:"direct"` // those who are included directly
}

type workspaceDoc struct {
	Subscription string    `json:"subscription"`
	Kind         string    `json:"kind"` // "model" or "project": the type in the schema
	Name         string    `json:"name"`
	Description  string    `json:"description,omitempty"`
	Created      time.Time `json:"created"`
	Changed      time.Time `json:"changed"`
	Creator      string    `json:"creator"`
}

// diagramDoc is a diagram without its content, which is a separate document.
type diagramDoc struct {
	Workspace  string    `json:"workspace"`
	Name       string    `json:"name"`
	Created    time.Time `json:"created"`
	Changed    time.Time `json:"changed"`
	ChangedBy  string    `json:"changed_by"`
	CheckedOut time.Time `json:"checked_out,omitzero"`
	Offline    bool      `json:"offline,omitempty"` // applies only while the diagram is checked out
}

type groupDoc struct {
	Name         string    `json:"name"`
	Description  string    `json:"description,omitempty"`
	Subscription string    `json:"subscription,omitempty"`
	Created      time.Time `json:"created"`

	ExternalID string `json:"external_id,omitempty"` // how the company's directory identifies the group
	Removed    bool   `json:"removed,omitempty"`     // set by 0.2.0 instead of deleting a group that had a role
}

// titleDoc is a job title. It exists while a user has it or a group contains its holders.
type titleDoc struct {
	Name    string `json:"name"`
	Holders uint32 `json:"holders"` // number of users who have it
}

// groupNameDoc says which group or job title has a name.
type groupNameDoc struct {
	Group string `json:"group,omitempty"`
	Title string `json:"title,omitempty"`

	// Both may have the name only if a directory supplied one of them (rule 10).
	DirectoryGroup bool `json:"directory_group,omitempty"`
	DirectoryTitle bool `json:"directory_title,omitempty"`
}

// groupGraphDoc is written by every change of who is in which group. A change that relies
// on what it read of the groups fails if another one came first.
type groupGraphDoc struct {
	Changes uint64 `json:"changes"`
}

// put writes an open document.
func put(key string, value any) store.DocumentUpdate { return write(key, store.ClassOpen, value) }

// putSealed writes a sealed document.
func putSealed(key string, value any) store.DocumentUpdate {
	return write(key, store.ClassSealed, value)
}

func write(key string, class store.Class, value any) store.DocumentUpdate {
	text, err := json.Marshal(value)
	if err != nil {
		panic("portal: a document cannot be encoded as JSON: " + err.Error()) // all are structs of this package
	}
	return store.DocumentUpdate{Key: key, Class: class, Value: text}
}

// at makes an update conditional on the version of the document that was read.
func at(version store.Revision, u store.DocumentUpdate) store.DocumentUpdate {
	u.IfVersion = &version
	return u
}

// drop deletes a document.
func drop(key string) store.DocumentUpdate { return store.DocumentUpdate{Key: key} }
