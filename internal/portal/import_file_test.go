package portal

import (
	"encoding/csv"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"

	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// spreadsheet is how one of some country saves a table.
type spreadsheet struct {
	separator rune
	yes, no   string
	date      string
	encoding  encoding.Encoding
}

var spreadsheets = map[string]spreadsheet{
	"German":            {';', "WAHR", "FALSCH", "02.01.2006", charmap.Windows1252},
	"German, UTF-8":     {';', "WAHR", "FALSCH", "02.01.2006", unicode.UTF8BOM},
	"French":            {';', "VRAI", "FAUX", "02/01/2006", charmap.Windows1252},
	"Spanish, of a Mac": {';', "VERDADERO", "FALSO", "02/01/2006", charmap.Macintosh},
	"Polish":            {';', "PRAWDA", "FAŁSZ", "2006-01-02", charmap.Windows1250},
	"of the USA":        {',', "TRUE", "FALSE", "1/2/2006", charmap.Windows1252},
	"Unicode text":      {'\t', "TRUE", "FALSE", "1/2/2006", unicode.UTF16(unicode.LittleEndian, unicode.UseBOM)},
}

// saves is a CSV file after it was opened and saved: what looks like a number, a day or a
// truth value has become one.
func (s *spreadsheet) saves(t testing.TB, file string) []byte {
	t.Helper()
	rows, err := csv.NewReader(strings.NewReader(strings.TrimPrefix(file, byteOrderMark))).ReadAll()
	done(t, err)
	var b strings.Builder
	w := csv.NewWriter(&b)
	w.Comma, w.UseCRLF = s.separator, true
	for _, row := range rows {
		for i, cell := range row {
			row[i] = s.cell(cell)
		}
		done(t, w.Write(row))
	}
	w.Flush()
	out, err := s.encoding.NewEncoder().String(b.String())
	done(t, err)
	if _, isCodePage := s.encoding.(*charmap.Charmap); isCodePage { // the client converts it, by --encoding
		out, err = s.encoding.NewDecoder().String(out)
		done(t, err)
	}
	return []byte(out)
}

func (s *spreadsheet) cell(text string) string {
	switch strings.ToLower(text) {
	case "true":
		return s.yes
	case "false":
		return s.no
	}
	for _, layout := range []string{"2006-01-02", "2.1.2006", "1-2", "Jan 2006"} {
		if day, err := time.Parse(layout, text); err == nil {
			return day.Format(s.date)
		}
	}
	if n, err := strconv.ParseFloat(text, 64); err == nil {
		return strconv.FormatFloat(n, 'g', -1, 64)
	}
	return text
}

// TestExportComesBack exports people, has spreadsheets of several countries save the file,
// and imports it: nothing has changed.
func TestExportComesBack(t *testing.T) {
	f := found(t)
	for i, name := range []string{"Jörg", "True", "007", "=1+1", "'=1+1", "'007", "O’Neil, José", `Rack 19"`, "2026-12-21", "21.12.2026", "1-2", "Mar 2026", "1E5", "Zoë; Noël", "-", "+49"} {
		_, err := f.people.CreateUser(as(t, "acme", f.ada), &portalv1.CreateUserRequest{
			Email: fmt.Sprintf("u%d@acme.example", i), GivenName: name, Surname: "Müller", JobTitle: name, ManagerEmail: "1@acme.example", NoInvitation: true,
		})
		done(t, err)
	}
	_, err := f.people.DeactivateUser(as(t, "acme", f.ada), &portalv1.DeactivateUserRequest{Id: f.hire("Bea", "")})
	done(t, err)
	file := f.exports(&portalv1.ExportUsersRequest{})
	for country, s := range spreadsheets {
		got := f.imports(&portalv1.ImportUsersRequest{File: s.saves(t, file), Update: true, DryRun: true})
		if strings.Count(got, "unchanged") != 18 || strings.Count(got, "\n") != 18 {
			t.Errorf("%s:\n%s", country, got)
		}
	}
}

// TestImportUsers_Lines imports the rows that a dry run found good, as the console does:
// what was shown is what is done.
func TestImportUsers_Lines(t *testing.T) {
	f := found(t)
	file := []byte("People of 2026\n\nE-Mail;Vorname;Nachname;Aktiv\nb@acme.example;Bea;\"Rack 19\"\" team\";WAHR\nnobody;No;Body;\nc@acme.example;\"Cid\";;FALSCH\n")
	same(t, "dry run", f.imports(&portalv1.ImportUsersRequest{File: file, DryRun: true}), `
4 created email,given_name,surname
5 error [email] email: "nobody" is not an email address; use the form name@example.com
6 created email,given_name,active`)
	same(t, "one", f.imports(&portalv1.ImportUsersRequest{File: file, Lines: []uint32{6}}), "6 created email,given_name,active")
	same(t, "the other", f.imports(&portalv1.ImportUsersRequest{File: file, Lines: []uint32{4}}), "4 created email,given_name,surname")
	if got := f.names(&portalv1.ListUsersRequest{}); got != "admin b c" {
		t.Errorf("%s", got)
	}
}

func TestReadUserFile(t *testing.T) {
	f := found(t)
	read := func(file string) *portalv1.ReadUserFileResponse {
		t.Helper()
		r, err := f.people.ReadUserFile(as(t, "acme", f.ada), &portalv1.ReadUserFileRequest{File: []byte(file)})
		done(t, err)
		return r
	}
	r := read("sep=;\r\nFirst Name [Required];E-mail;Mail;Shoes;Manager;\r\n;j@x;;38;;\r\nJörg;k@x;;;Ida Ek;\r\n")
	got := fmt.Sprintf("%s %s %d %d", r.Encoding, r.Separator, r.HeadLine, r.Rows)
	for _, c := range r.Columns {
		got += fmt.Sprintf("\n%s|%s|%s", c.Name, c.Holds, c.Sample)
	}
	same(t, "file", got, "UTF-8 ; 2 2\nFirst Name [Required]|given_name|Jörg\nE-mail|email|j@x\nMail||\nShoes||38\nManager||Ida Ek")
	if !strings.HasSuffix(r.Text, "\nJörg;k@x;;;Ida Ek;\n") {
		t.Errorf("%q", r.Text)
	}
	_, err := f.people.ReadUserFile(as(t, "acme", f.hire("Bea", "")), &portalv1.ReadUserFileRequest{File: []byte("email\n")})
	denied(t, "by a plain user", err, NotAllowed, "")
}

// TestImportUsers_LostLetters refuses names that a spreadsheet has spoilt.
func TestImportUsers_LostLetters(t *testing.T) {
	f := found(t)
	const advice = " has a question mark for a letter that was lost when the file was saved; save the original as “CSV UTF-8”"
	for _, c := range []struct{ file, want string }{
		{"email,given_name\na@acme.example,?ukasz", `[given_name] given_name: "?ukasz"`},
		{"email,given_name,surname\na@acme.example,Zoë,Modri?", `[surname] surname: "Modri?"`},
		{"email,given_name,job_title\na@acme.example,Ida,???? ??????", `[job_title] job_title: "???? ??????"`},
		{"email,given_name,groups\na@acme.example,Ida,Sprzeda?", `[groups] groups: "Sprzeda?"`},
		{"email,given_name\nmicha?@acme.example,Ida", `[email] email: "micha?@acme.example"`},
		{"userPrincipalName,displayName\na@acme.example,Micha? Nowak", `[given_name] given_name: "Micha? Nowak"`},
		{"userPrincipalName,displayName,mail\na@acme.onmicrosoft.com,Ida,micha?@acme.example", `[email] email: "micha?@acme.example"`},
	} {
		same(t, c.file, f.imports(&portalv1.ImportUsersRequest{Csv: c.file}), "2 error "+c.want+advice)
	}
	same(t, "a column that is skipped", f.imports(&portalv1.ImportUsersRequest{
		Csv: "email,given_name,surname,photo\nc@acme.example,Ana,Petrović,https://acme.example/?id=c", Columns: map[string]string{"photo": ""},
	}), "2 created email,given_name,surname")
	same(t, "an update", f.imports(&portalv1.ImportUsersRequest{Csv: "email,surname\nc@acme.example,Petrovi?", Update: true}),
		`2 error [surname] surname: "Petrovi?"`+advice)

	review, err := f.people.ImportUsers(as(t, "acme", f.ada), &portalv1.ImportUsersRequest{Csv: "email,surname\nc@acme.example,Petrovic", Update: true, DryRun: true})
	done(t, err)
	if e := review.Rows[0].Edits; len(e) != 1 || e[0].Column != "surname" || e[0].Before != "Petrović" || e[0].After != "Petrovic" {
		t.Errorf("the review has the edits %v", e)
	}
}

// TestImportUsers_CopiedAddresses reads addresses as mail programs and links have them.
func TestImportUsers_CopiedAddresses(t *testing.T) {
	f := found(t)
	same(t, "copied", f.imports(&portalv1.ImportUsersRequest{Csv: "email,given_name,manager_email\n\"Ek, Nina <nina@acme.example>\",Nina,\nMailto:otto@acme.example,Otto,<nina@acme.example>\na@x.example <b@x.example>,Two,\n"}), `
2 created email,given_name
3 created email,given_name,manager_email
4 error [email] email: "a@x.example <b@x.example>" is not an email address; use the form name@example.com`)
}

// TestPeopleAreFound: people are one person, and found, however their names are typed.
func TestPeopleAreFound(t *testing.T) {
	f := found(t)
	same(t, "import", f.imports(&portalv1.ImportUsersRequest{Csv: "email,given_name,surname\n\u200bzoe@acme.example,Zoe,Pope\nZOE@acme.example,Zoe,Pope\njo@acme.example,Jo\u0308rg,Mu\u0308ller\n"}), `
2 created email,given_name,surname
3 error [email] email: duplicate of line 2
4 created email,given_name,surname`)
	for _, search := range []string{"muller", "Müller", "MÜLLER", "mu\u0308ller", "jorg mull", "\u00a0müller"} {
		if got := f.names(&portalv1.ListUsersRequest{Search: search}); got != "jo" {
			t.Errorf("%q finds %q", search, got)
		}
	}
}
