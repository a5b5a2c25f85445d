package relationshipcmd

import (
	"cmp"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/internal/lib/timeparse"
)

// column is the meaning of a table's column, or of a JSON field.
type column int

const (
	unknownColumn column = iota
	ignoredColumn        // bookkeeping, which cannot affect access
	resourceColumn
	resourceTypeColumn
	resourceIDColumn
	relationColumn
	subjectColumn
	subjectTypeColumn
	subjectIDColumn
	subjectRelationColumn
	caveatColumn
	contextColumn
	expiresColumn
	storeColumn
	deletedColumn
	columnCount
)

// isRequired reports whether a column needs a value in every row, if the table has it.
func (c column) isRequired() bool { return c >= resourceColumn && c <= subjectIDColumn }

const expectedHeader = "the header resource,relation,subject, for rows such as document:plan,viewer,user:bo " +
	"(caveat, context and expires are optional columns)"

// liveTransaction is the deleting transaction of a row that SpiceDB has not deleted.
const liveTransaction = "9223372036854775807"

var (
	wordSeparators = strings.NewReplacer("_", "", "-", "", " ", "")
	longInteger    = regexp.MustCompile(`[:,\[]-?\d{16}`) // in JSON; a double may have rounded it
)

func foldedName(name string) string {
	return wordSeparators.Replace(strings.ToLower(strings.TrimSpace(name)))
}

// columnNamed knows the names of export, and those in the files and tables of SpiceDB and OpenFGA.
func columnNamed(name string) column {
	switch foldedName(name) {
	case "resource", "object":
		return resourceColumn
	case "resourcetype", "objecttype", "namespace":
		return resourceTypeColumn
	case "resourceid", "objectid":
		return resourceIDColumn
	case "relation":
		return relationColumn
	case "subject", "user":
		return subjectColumn
	case "subjecttype", "usertype", "userobjecttype", "usersetnamespace":
		return subjectTypeColumn
	case "subjectid", "userid", "userobjectid", "usersetobjectid":
		return subjectIDColumn
	case "subjectrelation", "userrelation", "usersetrelation":
		return subjectRelationColumn
	case "caveat", "caveatname", "condition", "conditionname":
		return caveatColumn
	case "context", "caveatcontext", "conditioncontext":
		return contextColumn
	case "expires", "expiresat", "expiration":
		return expiresColumn
	case "store", "storeid":
		return storeColumn
	case "deletedxid", "deletedtransaction":
		return deletedColumn
	case "id", "ulid", "insertedat", "createdat", "updatedat", "createdxid", "createdtransaction":
		return ignoredColumn
	}
	return unknownColumn
}

// columnAmong is columnNamed, but also knows the names whose meaning depends on the table.
func columnAmong(name string, names []string) column {
	switch {
	case strings.EqualFold(name, "user_type") && (hasName(names, "_user") || hasName(names, "user_object_type")):
		return ignoredColumn // OpenFGA's table has "user" or "userset" there, whatever the type
	case strings.EqualFold(name, "timestamp") && hasName(names, "userset_namespace"):
		return ignoredColumn // when SpiceDB wrote the row; elsewhere, it could be an expiration
	}
	return columnNamed(name)
}

func hasName(names []string, wanted string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return strings.EqualFold(name, wanted) })
}

// rowReader converts the rows of one input to the fields of an export.
type rowReader struct {
	columns []column
	names   [columnCount]string // as the header spells them; empty for an absent column
	store   string              // of the rows so far
	doubts  *doubts
}

// setHeader refuses an unknown column, because it may restrict or revoke its rows.
func (r *rowReader) setHeader(names []string) error {
	*r = rowReader{store: r.store, doubts: r.doubts}
	for _, name := range names {
		name = strings.TrimSpace(name)
		c := columnAmong(name, names)
		r.columns = append(r.columns, c)
		switch {
		case name == "", c == ignoredColumn:
		case c == unknownColumn:
			return fmt.Errorf("unknown field %.80q, which may affect access", name)
		case r.names[c] != "":
			return fmt.Errorf("%q repeats %q", name, r.names[c])
		default:
			r.names[c] = name
		}
	}
	if r.names[relationColumn] == "" {
		return errors.New(`"relation" is missing or empty`)
	}
	if r.mayHaveDeletedRows(names) {
		r.doubts.add(undeletedRows, "the header is that of SpiceDB's table without deleted_xid (in MySQL, deleted_transaction), so deleted rows look like the others: "+
			"include that column, and export only the rows WHERE deleted_xid = '%s'", liveTransaction)
	}
	return cmp.Or(
		r.checkObjectColumns("resource", resourceColumn, resourceTypeColumn, resourceIDColumn),
		r.checkObjectColumns("subject", subjectColumn, subjectTypeColumn, subjectIDColumn),
	)
}

// mayHaveDeletedRows recognizes SpiceDB's table. In CockroachDB and Spanner, it has a timestamp instead,
// and keeps no deleted rows.
func (r *rowReader) mayHaveDeletedRows(names []string) bool {
	isSpiceDB := foldedName(r.names[subjectTypeColumn]) == "usersetnamespace" || foldedName(r.names[subjectIDColumn]) == "usersetobjectid"
	return isSpiceDB && r.names[deletedColumn] == "" && !hasName(names, "timestamp")
}

func (r *rowReader) checkObjectColumns(name string, whole, objectType, id column) error {
	part := cmp.Or(r.names[objectType], r.names[id])
	switch {
	case r.names[whole] != "" && part != "":
		return fmt.Errorf("both %q and %q specify the %s", r.names[whole], part, name)
	case r.names[whole] == "" && (r.names[objectType] == "" || r.names[id] == ""):
		return fmt.Errorf("%[1]q is missing, or one of %[1]s_type and %[1]s_id", name)
	}
	return nil
}

// exportedRow is backup.Relationship with the context as it was written.
type exportedRow struct {
	Resource string          `json:"resource"`
	Relation string          `json:"relation"`
	Subject  string          `json:"subject"`
	Caveat   string          `json:"caveat,omitempty"`
	Context  json.RawMessage `json:"context,omitempty"`
	Expires  string          `json:"expires,omitempty"`
}

// convert takes at most one cell for each column.
func (r *rowReader) convert(cells []string) (row exportedRow, err error) {
	var values [columnCount]string
	for i, cell := range cells {
		c := r.columns[i]
		cell = strings.TrimSpace(cell)
		if c == unknownColumn && cell != "" {
			return row, fmt.Errorf("column %d has a value, but no name in the header", i+1)
		}
		switch isNull := r.isNull(c, cell); {
		case isNull && c.isRequired():
			return row, fmt.Errorf(`%s is \N, which is how MySQL and PostgreSQL print a missing value: leave out such rows`, r.names[c])
		case isNull:
			continue
		case cell == "NULL" && (c.isRequired() || c == caveatColumn):
			r.doubts.add(nullValue, "%s is NULL, which is how MySQL prints a missing value, but it is read as that text: leave out such rows, or fill them in", r.names[c])
		}
		values[c] = cell
	}
	if err := r.checkOrigin(values[storeColumn], values[deletedColumn]); err != nil {
		return row, err
	}
	if id := values[subjectIDColumn]; strings.Contains(id, "#") {
		return row, fmt.Errorf("the id %.80q contains '#': a subject's relation belongs in the column subject_relation", id)
	}
	row = exportedRow{
		Resource: cmp.Or(values[resourceColumn], objectText(values[resourceTypeColumn], values[resourceIDColumn])),
		Relation: values[relationColumn],
		Subject:  cmp.Or(values[subjectColumn], objectText(values[subjectTypeColumn], values[subjectIDColumn])),
		Caveat:   values[caveatColumn],
	}
	if relation := values[subjectRelationColumn]; relation != "" {
		row.Subject += "#" + relation
	}
	row.Context, err = contextOfCell(values[contextColumn])
	if err != nil {
		return row, err
	}
	row.Expires, err = expirationOfCell(values[expiresColumn])
	return row, err
}

// isNull recognizes how databases print a missing value. NULL can also be an id, or a caveat of an export.
func (r *rowReader) isNull(c column, cell string) bool {
	if cell != "NULL" {
		return cell == `\N`
	}
	if c == caveatColumn {
		return !strings.EqualFold(r.names[c], "caveat")
	}
	return c == subjectRelationColumn || c == contextColumn || c == expiresColumn
}

// checkOrigin refuses the rows of a table that would restore revoked access, or merge two stores.
func (r *rowReader) checkOrigin(store, deleted string) error {
	if name := r.names[deletedColumn]; name != "" && deleted != liveTransaction {
		return fmt.Errorf("%[1]s is %[2]q, so the row is deleted or the number was reformatted: "+
			"export only the rows WHERE %[1]s = '%[3]s'", name, deleted, liveTransaction)
	}
	r.store = cmp.Or(r.store, store)
	if store != r.store {
		return fmt.Errorf("the store is %.80q, but earlier rows have %.80q: export the rows of one store", store, r.store)
	}
	return nil
}

func objectText(objectType, id string) string {
	if objectType == "" && id == "" {
		return ""
	}
	return objectType + ":" + id
}

func contextOfCell(cell string) (json.RawMessage, error) {
	if cell == "" || json.Valid([]byte(cell)) {
		return json.RawMessage(cell), nil
	}
	// OpenFGA's table has a protobuf message, which PostgreSQL prints in hexadecimal.
	// Between tabs, it doubles the backslash.
	digits, isBinary := strings.CutPrefix(strings.Replace(cell, `\\x`, `\x`, 1), `\x`)
	data, err := hex.DecodeString(digits)
	var values structpb.Struct
	if !isBinary || err != nil || proto.Unmarshal(data, &values) != nil || len(values.ProtoReflect().GetUnknown()) > 0 {
		return nil, errors.New(`the context is not a JSON object, such as {"hour":9}`)
	}
	text, err := json.Marshal(values.AsMap())
	if longInteger.Match(text) {
		return nil, fmt.Errorf("the binary context %.200s has a number that may have been rounded: write it as JSON", text)
	}
	return text, err
}

// expirationOfCell assumes no zone, because a wrong one would extend a grant or shorten a ban.
func expirationOfCell(cell string) (string, error) {
	if cell == "" || cell == "infinity" {
		return "", nil
	}
	at, err := timeparse.ParseTime(cell)
	if err != nil {
		return "", fmt.Errorf("the expiration %.60q: %w or 2030-01-31 12:00:00+00", cell, err)
	}
	return at.UTC().Format(time.RFC3339Nano), nil
}
