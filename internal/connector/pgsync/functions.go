package pgsync

import (
	_ "embed"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/protocol/objectid"
)

// The functions that applications call. Views and policies depend on them, so their
// signatures must not change.
var (
	//go:embed freshness.sql
	freshnessSQL string
	//go:embed ids.sql
	idsSQL string
	//go:embed subjects.sql
	subjectsSQL string
	//go:embed permission.sql
	permissionSQL string
	//go:embed entry.sql
	entrySQL string
)

// storeIDsSQL keeps the ids of a store as text, because the type encoded_id ignores trailing spaces.
const storeIDsSQL = `CREATE OR REPLACE FUNCTION {schema}.encode_id(key text) RETURNS text LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE AS $$ SELECT key $$;
GRANT EXECUTE ON FUNCTION {schema}.encode_id(text) TO PUBLIC;
`

// entry is a function of a permission that applications call with a subject.
type entry struct {
	suffix  string
	returns string // empty for the arrays of a page
	key     string // the type of the object's key, if it takes one
}

var entries = []entry{
	{"rows", "SETOF text", ""}, {"ids", "SETOF text", ""}, {"keys", "SETOF text", ""},
	{"uuids", "SETOF uuid", ""}, {"bigints", "SETOF bigint", ""}, {"page", "", ""},
	{"check", "bool", "text"}, {"check", "bool", "uuid"}, {"check", "bool", "bigint"},
}

// placeholders returns the replacements for entry.sql.
func (e entry) placeholders(prefix string) []string {
	selection := "* FROM"
	returns := "RETURNS " + e.returns
	var parameters, arguments string
	switch {
	case e.key != "":
		selection = "" // without FROM, the planner inlines the call
		parameters = ", k " + e.key
		arguments = ", k"
	case e.returns == "":
		returns = ""
		parameters = ", OUT few text[], OUT many text[]"
	default:
		returns += " ROWS 100"
	}
	return []string{"{prefix}", prefix, "{suffix}", e.suffix, "{select}", selection, "{returns}", returns, "{parameters}", parameters, "{arguments}", arguments}
}

// fewRows returns up to how many rows what somebody sees is listed, in a table of some size.
// Listing costs more the more they see, and walking the objects by date costs less: the two
// meet at about half the square root.
func fewRows(all int) int { return max(500, int(math.Sqrt(float64(all)))/2) }

// functions returns the statements that create the functions. sizes has the number of rows
// of each permission.
func (t *Tables) functions(sizes map[string]int) string {
	var exceptions, all strings.Builder
	for _, table := range append(t.names()[2:], t.retired()...) { // old snapshots have rows in retired tables
		fmt.Fprintf(&exceptions, `IF to_regclass(%s) IS NOT NULL THEN
		IF EXISTS (SELECT FROM %[2]s e JOIN %[2]s w USING (id) WHERE e.set_id = own AND e.state < 2 AND w.set_id = wild AND w.state = 2) THEN RETURN true; END IF;
	END IF; `, literal(t.name(table)), t.name(table))
	}
	all.WriteString(t.expand(freshnessSQL+idsSQL+subjectsSQL, "{encode}", strings.ReplaceAll(objectid.EncodeSQL, "$1", "key"),
		"{store}", strconv.FormatBool(t.OfStore()), "{max}", strconv.Itoa(engine.MaxObjectID), "{exceptions}", exceptions.String()))
	if t.OfStore() {
		all.WriteString(t.expand(storeIDsSQL))
	}
	anonymous := "*"
	if !t.OfStore() { // there * is a login, but no text in PostgreSQL has a zero byte
		anonymous = objectid.ID.Encode("\x00")
	}
	for _, r := range t.Roots { // neither schemas nor the command allow quotes in names
		all.WriteString(t.expand(permissionSQL, "{anonymous}", anonymous,
			"{permission}", r.Set, "{prefix}", prefixOf(r.Set), "{table}", t.tables[r.Set], "{few}", strconv.Itoa(fewRows(sizes[r.Set]))))
		for _, e := range entries {
			all.WriteString(t.expand(entrySQL, e.placeholders(prefixOf(r.Set))...))
		}
	}
	return all.String()
}

// expand fills in a script. It quotes the bodies again, because a schema's name can contain $$.
func (t *Tables) expand(script string, pairs ...string) string {
	replacer := strings.NewReplacer(append(pairs, "{schema}", pgx.Identifier{t.schema}.Sanitize())...)
	parts := strings.Split(script, "$$")
	for i := range parts {
		parts[i] = replacer.Replace(parts[i])
		if i%2 == 1 {
			parts[i] = literal(parts[i])
		}
	}
	return strings.Join(parts, "")
}
