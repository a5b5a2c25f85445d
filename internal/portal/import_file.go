package portal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/internal/format/normalize"
	"github.com/pemba-authz/pemba/internal/format/table"
	"github.com/pemba-authz/pemba/internal/format/textfile"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// Limits on an imported file.
const (
	MaxImport     = 2 << 20 // bytes
	MaxImportRows = 10_000
)

// UserColumns are the columns of a CSV file of users.
var UserColumns = []string{"email", "given_name", "surname", "job_title", "manager_email", "active"}

// userRow is a row of an imported file.
type userRow struct {
	line  int
	cells map[string]string // by column, for the columns that the file has once
	err   error             // why the row cannot be imported

	active        *bool // the status that the row sets; nil: none
	guessedActive bool  // only a guessed column says that the user is active, so active is nil
	doubt         error // why another column leaves the status in doubt

	unreadable string // the text of a row that cannot be divided into cells

	login       string // the directory's login name, if the address is taken from another column
	displayName string

	groups     []string
	groupLists []string // cells in which commas may separate groups
	services   []string
}

// userFile reads a file into a table. field is the request's field, for errors.
func userFile(field string, file []byte, columns map[string]string) (*table.Table, error) {
	if len(file) > MaxImport {
		return nil, invalid(field, "the file has %d bytes; at most %d are allowed: split it into several files, each with the header row", len(file), MaxImport)
	}
	r := table.Reader{MaxRows: MaxImportRows, Known: func(name string) bool {
		_, mapped := mappedTo(columns, name)
		return mapped || userColumn(name) != ""
	}}
	t, err := r.Read(file)
	if errors.Is(err, table.ErrEmpty) {
		return nil, invalid(field, "the file has no header row; the first row names the columns: %s", strings.Join(UserColumns, ", "))
	}
	if fault, ok := errors.AsType[*textfile.EncodingError](err); ok {
		return nil, invalid(field, "line %d: not UTF-8 text: save the file as “CSV UTF-8”, or choose its encoding", fault.Line)
	}
	if err != nil {
		return nil, invalid(field, "%v", err)
	}
	return t, nil
}

// mappedTo returns the column to which the request maps a column of the file.
func mappedTo(columns map[string]string, name string) (column string, ok bool) {
	if column, ok = columns[name]; ok {
		return column, true
	}
	for from, to := range columns {
		if normalize.Fold(normalize.Line(from)) == normalize.Fold(name) {
			return to, true
		}
	}
	return "", false
}

// readUsers reads a file of users. An error is about the whole file; errors in a row are
// in its err.
func readUsers(field string, file []byte, columns, guesses map[string]string) (*userTable, error) {
	t, err := userFile(field, file, columns)
	if err != nil {
		return nil, err
	}
	if err := checkGuesses(t, guesses); err != nil {
		return nil, err
	}
	var warnings []string
	if line := dropExample(t); line != 0 {
		warnings = append(warnings, fmt.Sprintf("line %d is the template's example, and is skipped", line))
	}
	statuses := findStatusColumns(t, columns, guesses)
	warnings = append(warnings, statuses.warnings(t)...)
	names, err := readHead(field, t, statuses, columns)
	if err != nil {
		return nil, err
	}
	h := &userHead{names: names, statuses: statuses}
	for _, label := range t.Head {
		h.keys = append(h.keys, columnKey(label))
	}
	rows := make([]userRow, len(t.Rows))
	lines := strings.Split(t.Text, "\n")
	for i, from := range t.Rows {
		row := &rows[i]
		row.line = from.Line
		row.cells = map[string]string{}
		if from.Err != nil {
			row.err = invalid("csv", "%v", from.Err)
			end := len(lines)
			if i+1 < len(rows) {
				end = min(t.Rows[i+1].Line-1, end)
			}
			row.unreadable = strings.Join(lines[min(from.Line-1, end):end], "\n")
			continue
		}
		row.err = row.read(h, from.Cells)
	}
	return &userTable{rows: rows, statuses: statuses, warnings: warnings}, nil
}

// userTable is a file of users that has been read.
type userTable struct {
	rows     []userRow
	statuses statusColumns
	warnings []string
}

// userHead describes the columns of a file.
type userHead struct {
	keys     []string // the header row in the form of columnKey
	names    []string // what each column holds; "": a status, or nothing that is imported
	statuses statusColumns
}

// readHead returns which user column each column of the file holds; "": none, or a status.
// columns maps names that the file uses to those of importColumns.
func readHead(field string, t *table.Table, statuses statusColumns, columns map[string]string) ([]string, error) {
	holds := recognize(t, statuses)
	known := "use one of " + strings.Join(importColumns, ", ")
	directory := isDirectoryExport(t.Head)
	names := make([]string, len(t.Head))
	taken := map[string]bool{} // by the mapping
	for _, to := range columns {
		taken[to] = true
	}
	var unknown []string
	for i, cell := range t.Head {
		if statuses[i].authority != statusNone {
			continue
		}
		name, mapped := mappedTo(columns, cell)
		if !mapped {
			name = holds[i]
		}
		if name == "" && !mapped && !directory && userColumn(cell) == "manager_email" {
			name = "manager_email" // each row then says that a name is not an address
		}
		twice := !repeatable(name) && slices.Contains(names[:i], name)
		switch {
		case name == "" && (mapped || directory || userColumn(cell) != "" || isInformational(cell)):
			continue
		case !slices.Contains(importColumns, name) && mapped:
			return nil, invalid("columns", "%.60q is mapped to %.60q, which is not a column; %s, or empty to skip it", cell, name, known)
		case name == "" && strings.Contains(cell, "@"):
			return nil, invalid(field, "line %d names no columns, it has %.60q; the first line names them: %s", t.Line, cell, strings.Join(UserColumns, ", "))
		case name == "":
			unknown = append(unknown, cell)
			continue
		case directory && !mapped && (twice || (taken[name] && !repeatable(name))):
			continue
		case twice:
			return nil, invalid(field, "there are two columns for %s, the second named %.60q; map one of them to nothing to skip it", name, cell)
		}
		names[i] = name
	}
	for from := range columns {
		if !hasColumn(t, from) && from != "" {
			return nil, invalid("columns", "the header row has no column %.60q", from)
		}
	}
	if !slices.Contains(names, "email") {
		return nil, invalid(field, "no column holds the email address; one must be called email, or be mapped to it (line %d has %.200s)", t.Line, strings.Join(t.Head, ", "))
	}
	if len(unknown) > 0 {
		return nil, invalid(field, "the column %.60q is unknown; %s: map it to one of them, or to nothing to skip it", unknown[0], known)
	}
	return names, nil
}

// checkLetters refuses a name or address with a question mark, which a spreadsheet writes for a
// letter that its encoding lacks. That a file is UTF-8 proves nothing, as it may have been converted.
func checkLetters(column, text string) error {
	if !strings.Contains(text, "?") {
		return nil
	}
	return invalid(column, "%.60q has a question mark for a letter that was lost when the file was saved; save the original as “CSV UTF-8”", text)
}

// read fills in a row, and returns its first error. It reads the other cells too, because a
// row with an error still deactivates its user.
func (row *userRow) read(h *userHead, cells []string) error {
	var first error
	var otherAddress string
	for i, cell := range cells {
		name := h.names[i]
		text, ok := textOfCell(cell)
		switch {
		case name != "":
			first = cmp.Or(first, row.readCell(h, i, text, ok))
		case !ok:
		case h.keys[i] == "displayname":
			row.displayName = text
		case h.keys[i] == "mail", h.keys[i] == "userprincipalname":
			otherAddress = text
		}
	}
	// Entra ID gives guests, and some others, a login name that receives no mail.
	own := row.cells["email"]
	if otherAddress != "" && (own == "" || (tenantLogin(own) && !tenantLogin(otherAddress))) {
		row.login = own
		row.cells["email"] = address(otherAddress)
		first = cmp.Or(first, checkLetters("email", otherAddress))
	}
	return cmp.Or(first, row.readStatus(h.statuses, cells))
}

// tenantLogin reports whether an address is in the default domain of an Entra ID tenant.
func tenantLogin(address string) bool {
	return strings.HasSuffix(strings.ToLower(address), ".onmicrosoft.com")
}

// readCell reads the cell of a column that is not a status. plain is false if a spreadsheet
// would compute it.
func (row *userRow) readCell(h *userHead, column int, text string, plain bool) error {
	name := h.names[column]
	switch {
	case name == "services":
		row.services = append(row.services, directServices(text)...)
	case name == "groups" && h.keys[column] == "groups":
		row.groupLists = append(row.groupLists, listed(text, listSeparators)...)
	case name == "groups": // a department may be called "Sales, Europe"
		row.groups = append(row.groups, listed(text, listSeparators)...)
	case strings.HasSuffix(name, "email"):
		text = address(text)
		row.cells[name] = text
	default:
		row.cells[name] = text
	}
	switch {
	case !plain:
		return invalid(name, "a spreadsheet would evaluate a cell that begins with %q as a formula; prefix it with ' to keep it as text", firstRune(text))
	case strings.Contains(text, "\n") && (!repeatable(name) || strings.Contains(text, "@")):
		return invalid(name, "the value spans several lines, beginning with %.40q; is a quote missing in line %d?", text[:strings.Index(text, "\n")], row.line)
	}
	return checkLetters(name, text)
}

// address returns the e-mail address in a cell that was copied from a mail program or a
// link.
func address(cell string) string {
	if before, within, ok := strings.Cut(cell, "<"); ok && strings.HasSuffix(within, ">") && !strings.Contains(before, "@") {
		cell = strings.TrimSuffix(within, ">")
	}
	if link := "mailto:"; len(cell) > len(link) && strings.EqualFold(cell[:len(link)], link) {
		cell = cell[len(link):]
	}
	return cell
}

// ReadUserFile shows how ImportUsers would read a file, without judging its rows.
func (s *peopleService) ReadUserFile(ctx context.Context, r *portalv1.ReadUserFileRequest) (*portalv1.ReadUserFileResponse, error) {
	v, err := s.read(ctx)
	if err != nil {
		return nil, err
	}
	defer v.close()
	if err := v.reads(ctx, "user.import", permissionOn{v.company(), "create_user"}); err != nil {
		return nil, err
	}
	t, err := userFile("file", r.File, nil)
	if err != nil {
		return nil, err
	}
	dropExample(t)
	resp := &portalv1.ReadUserFileResponse{
		Encoding: "UTF-8", Separator: string(t.Separator), HeadLine: uint32(t.Line), Rows: uint32(len(t.Rows)), Text: t.Text, DetectsStatus: true,
	}
	taken := map[string]bool{}
	statuses := findStatusColumns(t, nil, nil)
	for i, holds := range recognize(t, statuses) {
		column := &portalv1.UserFileColumn{Name: t.Head[i]}
		column.GuessedStatus = statuses[i].isRead() && statuses[i].authority != statusCertain
		column.Sample, _ = textOfCell(cmp.Or(cellsOf(t, i)...))
		if !taken[holds] || repeatable(holds) {
			taken[holds] = true
			column.Holds = holds
		}
		resp.Columns = append(resp.Columns, column)
	}
	return resp, nil
}
