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
)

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
	all.WriteString(t.expand(freshnessSQL+idsSQL+subjectsSQL, "{encode}", objectid.EncodeSQL,
		"{store}", strconv.FormatBool(t.OfStore()), "{max}", strconv.Itoa(engine.MaxObjectID), "{exceptions}", exceptions.String()))
	anonymous := "*"
	if !t.OfStore() { // there * is a login, but no text in PostgreSQL has a zero byte
		anonymous = objectid.ID.Encode("\x00")
	}
	for _, r := range t.Roots { // neither schemas nor the command allow quotes in names
		all.WriteString(t.expand(permissionSQL, "{anonymous}", anonymous,
			"{permission}", r.Set, "{prefix}", prefixOf(r.Set), "{table}", t.tables[r.Set], "{few}", strconv.Itoa(fewRows(sizes[r.Set]))))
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
