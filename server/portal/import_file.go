package portal

import (
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"
	"unicode"

	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
	"github.com/pemba-authz/pemba/server/table"
	"github.com/pemba-authz/pemba/server/typed"
)

// Limits on an imported file.
const (
	MaxImport     = 2 << 20 // bytes
	MaxImportRows = 10_000
)

// UserColumns are the columns of a CSV file of users.
var UserColumns = []string{"email", "given_name", "surname", "job_title", "manager_email", "active"}

// userColumnNames are the names that directories and people use for the columns, in lower
// case and without accents, spaces and punctuation.
var userColumnNames = map[string]string{
	"email": `email emailaddress mail mailaddress primaryemail workemail userprincipalname emailadresse mailadresse adresseemail adressemail
		courriel correo correoelectronico indirizzoemail emailadres epost epostadress epostadresse sahkoposti adresemail eposta почта электроннаяпочта`,
	"given_name": "givenname first firstname forename vorname prenom nombre nome voornaam fornavn fornamn etunimi imie jmeno keresztnev ad имя ονομα",
	"surname": `surname last lastname familyname nachname familienname nom nomdefamille apellido apellidos cognome sobrenome achternaam etternavn
		efternavn efternamn sukunimi nazwisko prijmeni vezeteknev soyad soyadi фамилия επωνυμο`,
	"job_title": `jobtitle employeetitle title position funktion berufsbezeichnung stellenbezeichnung fonction poste puesto cargo qualifica functie functietitel
		stilling befattning stanowisko pozice beosztas unvan должность`,
	"manager_email": "manageremail manager managersemail emailofmanager emailofthemanager managermail supervisor supervisoremail vorgesetzter vorgesetzte emaildesvorgesetzten responsable",
	"active":        "active enabled accountenabled isactive aktiv actif activo attivo ativo actief aktywny aktivni aktif",
}

// userColumn returns the column that a name in the header row means; "": none.
func userColumn(name string) string {
	name, _, _ = strings.Cut(typed.Fold(name), "[") // some add in brackets what is required
	name = strings.Map(func(r rune) rune {
		if unicode.IsLetter(r) || unicode.IsDigit(r) {
			return r
		}
		return -1
	}, name)
	for column, names := range userColumnNames {
		if slices.Contains(strings.Fields(names), name) {
			return column
		}
	}
	return ""
}

// userRow is a row of an imported file.
type userRow struct {
	line  int
	cells map[string]string // by column, for the columns that the file has
	err   error             // why the row cannot be read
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
		if typed.Fold(typed.Line(from)) == typed.Fold(name) {
			return to, true
		}
	}
	return "", false
}

// readUsers reads a file of users. An error is about the whole file; errors in a row are
// in its err.
func readUsers(field string, file []byte, columns map[string]string) ([]userRow, error) {
	t, err := userFile(field, file, columns)
	if err != nil {
		return nil, err
	}
	names, err := readHead(field, t, columns)
	if err != nil {
		return nil, err
	}
	lossy := t.Legacy() || !strings.ContainsFunc(t.Text, func(r rune) bool { return r > unicode.MaxASCII })
	rows := make([]userRow, len(t.Rows))
	for i, from := range t.Rows {
		row := &rows[i]
		row.line, row.cells = from.Line, map[string]string{}
		if row.err = from.Err; row.err != nil {
			row.err = invalid("csv", "%v", from.Err)
			continue
		}
		row.err = row.read(names, from.Cells, lossy)
	}
	return rows, nil
}

// readHead returns which user column each column of the file holds; "": none. columns
// maps names that the file uses to those of UserColumns.
func readHead(field string, t *table.Table, columns map[string]string) ([]string, error) {
	known := "use one of " + strings.Join(UserColumns, ", ")
	names := make([]string, len(t.Head))
	for i, cell := range t.Head {
		name, mapped := mappedTo(columns, cell)
		if !mapped {
			name = userColumn(cell)
		}
		switch {
		case name == "" && mapped:
			continue
		case !slices.Contains(UserColumns, name) && mapped:
			return nil, invalid("columns", "%.60q is mapped to %.60q, which is not a column; %s, or empty to skip it", cell, name, known)
		case name == "" && strings.Contains(cell, "@"):
			return nil, invalid(field, "line %d names no columns, it has %.60q; the first line names them: %s", t.Line, cell, strings.Join(UserColumns, ", "))
		case name == "":
			return nil, invalid(field, "the column %.60q is unknown; %s: map it to one of them, or to nothing to skip it", cell, known)
		case slices.Contains(names[:i], name):
			return nil, invalid(field, "there are two columns for %s, the second named %.60q; map one of them to nothing to skip it", name, cell)
		}
		names[i] = name
	}
	for from := range columns {
		if !slices.ContainsFunc(t.Head, func(cell string) bool { return typed.Fold(cell) == typed.Fold(typed.Line(from)) }) && from != "" {
			return nil, invalid("columns", "the header row has no column %.60q", from)
		}
	}
	if !slices.Contains(names, "email") {
		return nil, invalid(field, "no column holds the e-mail address; one must be called email, or be mapped to it")
	}
	return names, nil
}

// lostLetter matches the question mark that a spreadsheet writes for a letter that its
// encoding lacks.
var lostLetter = regexp.MustCompile(`\?\pL`)

// read fills in the cells of a row.
func (row *userRow) read(names, cells []string, lossy bool) error {
	for i, cell := range cells {
		if names[i] == "" {
			continue
		}
		text, ok := textOfCell(cell)
		if strings.HasSuffix(names[i], "email") {
			text = address(text)
		}
		row.cells[names[i]] = text
		switch {
		case !ok:
			return invalid(names[i], "a spreadsheet would evaluate a cell that begins with %q as a formula; prefix it with ' to keep it as text", firstRune(text))
		case strings.Contains(text, "\n"):
			return invalid(names[i], "the value spans several lines, beginning with %.40q; is a quote missing in line %d?", text[:strings.Index(text, "\n")], row.line)
		case lossy && lostLetter.MatchString(text):
			return invalid(names[i], "%.60q has a question mark for a letter that was lost when the file was saved; save it as “CSV UTF-8”", text)
		}
	}
	return nil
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

// activity returns whether the row makes the user active; nil: it does not say.
func (row *userRow) activity() (*bool, error) {
	text := row.cells["active"]
	if text == "" {
		return nil, nil
	}
	yes, ok := typed.Truth(text)
	if !ok && !slices.Contains([]string{"suspended", "deprovisioned", "terminated", "blocked"}, typed.Fold(text)) {
		return nil, invalid("active", "%.40q is neither true nor false", text)
	}
	return &yes, nil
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
	resp := &portalv1.ReadUserFileResponse{
		Encoding: t.Encoding, Separator: string(t.Separator), HeadLine: uint32(t.Line), Rows: uint32(len(t.Rows)), Text: t.Text,
	}
	taken := map[string]bool{}
	for i, name := range t.Head {
		column := &portalv1.UserFileColumn{Name: name}
		addresses := false
		for _, row := range t.Rows {
			if row.Err != nil {
				continue
			}
			addresses = addresses || strings.Contains(row.Cells[i], "@")
			if column.Sample == "" {
				column.Sample, _ = textOfCell(row.Cells[i])
			}
		}
		holds := userColumn(name)
		if holds == "manager_email" && column.Sample != "" && !addresses {
			holds = "" // many directories export the manager's name
		}
		if !taken[holds] {
			taken[holds], column.Holds = true, holds
		}
		resp.Columns = append(resp.Columns, column)
	}
	return resp, nil
}
