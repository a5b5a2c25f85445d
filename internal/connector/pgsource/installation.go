package pgsource

import (
	"encoding/json"
	"fmt"
	"hash/crc32"
	"strings"

	"github.com/pemba-authz/pemba/internal/protocol/sourcestate"
)

// installation is the value of state.rules. Release 0.3 stored only an array of rules, so its
// followers stop at this form instead of misreading the marks.
type installation struct {
	Path   string  `json:"search_path"` // under which the queries were written
	Rules  []*rule `json:"rules"`
	Format int     `json:"format,omitempty"`    // 0 if an earlier release wrote it; see upgrade.go
	Store  string  `json:"store,omitempty"`     // the name or id of an OpenFGA store; "" for the main schema
	Zone   string  `json:"time_zone,omitempty"` // "" until a follower records it; see zone.go

	Drops Drops `json:"drops,omitzero"` // the choices of the setup

	legacy bool // it is from release 0.3
}

// currentFormat only adds fields, so followers of release 0.4 can use it.
const currentFormat = 1

func parseInstallation(text string) (in installation, err error) {
	in.legacy = strings.HasPrefix(text, "[")
	if in.legacy {
		err = json.Unmarshal([]byte(text), &in.Rules)
	} else {
		err = json.Unmarshal([]byte(text), &in)
	}
	return in, err
}

// rule defines one kind of relationship.
type rule struct {
	Number   int              `json:"number"`
	Gives    sourcestate.Kind `json:"gives"`
	Query    string           `json:"query"`
	Fallback string           `json:"fallback,omitempty"` // the query under the current names, after a rename

	// Names has the relations that the query itself names, with the columns that it uses. After a
	// rename, it also has the earlier ones.
	Names map[string][]string `json:"names"`
	// Objects has what each name denoted, likewise.
	Objects map[string]string `json:"objects,omitempty"`

	Declared []declaration `json:"declared,omitempty"`
	Entries  []legacyEntry `json:"entries,omitempty"` // only until the upgrade from release 0.3

	ZoneAccepted bool `json:"zone_accepted,omitempty"` // an earlier release accepted that expires depends on the time zone

	ContextChecked bool   `json:"context_checked,omitempty"` // setup found no fault in the times of its context; see context_times.go
	contextFault   string // what is wrong with them now

	tolerated []string // see tolerated.go

	binding
	written *writtenRule // only during setup
	parsed  *parsedQuery // only in a dry run, which has no view
}

// binding is what a rule meant when it was last bound.
type binding struct {
	Fingerprint string              `json:"fingerprint,omitempty"` // of the catalog; empty until a follower binds it
	Columns     map[string]string   `json:"columns"`               // the view's, with their type families
	Reads       map[string][]string `json:"reads"`                 // the columns by table
	WholeRows   bool                `json:"whole_rows,omitempty"`  // other columns may matter too
	Watches     []watch             `json:"watches"`
	Renamed     bool                `json:"renamed,omitempty"`  // Query no longer compiles, but its view works
	Unstable    string              `json:"unstable,omitempty"` // a function whose result changes without a write
	Expiration  expiration          `json:"expiration,omitzero"`

	// ContextInputs are the columns whose types resume compares. It is nil without a context, and if
	// a release up to 0.10 bound the rule.
	ContextInputs []typedInput `json:"context_inputs,omitzero"`
}

// watch says which relationships a changed row of a table can affect; without keys, all.
type watch struct {
	Table string    `json:"table"`
	Keys  [2]string `json:"keys"`  // expressions on rowAlias
	Gives [2]bool   `json:"gives"` // whether the resource and the subject are determined

	// With joins, the keys are not the ids. Find selects those, and lacks the innermost subquery.
	Joins int       `json:"joins,omitempty"`
	Find  string    `json:"find,omitempty"`
	Types [2]string `json:"types,omitzero"` // of the keys

	Declared bool `json:"declared,omitempty"` // the keys are not proved
}

// entry is the number of the watch in marks. Rules with the same keys share their marks.
func (w watch) entry() int {
	return int(crc32.ChecksumIEEE(fmt.Appendf(nil, "%q %q", w.Table, w.Keys))>>2) + 2
}

// unkeyed is the entry of a table's row whose keys could not be computed.
func unkeyed(table string) int { return -watch{Table: table}.entry() }
