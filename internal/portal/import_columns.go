package portal

import (
	"regexp"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/internal/format/normalize"
	"github.com/pemba-authz/pemba/internal/format/table"
	"github.com/pemba-authz/pemba/internal/portal/userstatus"
)

// importColumns are all columns that an import reads.
var importColumns = slices.Concat(UserColumns, []string{"id", userstatus.Inactive, "groups", "services"})

// isStatus reports whether a column says who is active.
func isStatus(column string) bool {
	return column == userstatus.Active || column == userstatus.Inactive
}

// repeatable reports whether several columns of a file may hold the same thing.
func repeatable(column string) bool {
	return isStatus(column) || column == "groups" || column == "services"
}

// userColumnNames are the names that directories and people use for the columns, in the
// form of userstatus.Key.
var userColumnNames = map[string]string{
	"email": `email emailaddress mail mailaddress primaryemail workemail userprincipalname emailadresse mailadresse adresseemail adressemail
		courriel correo correoelectronico indirizzoemail emailadres epost epostadress epostadresse sahkoposti adresemail eposta почта электроннаяпочта`,
	"given_name": "givenname first firstname forename vorname prenom nombre nome voornaam fornavn fornamn etunimi imie jmeno keresztnev ad имя ονομα",
	"surname": `surname last lastname familyname nachname familienname nom nomdefamille apellido apellidos cognome sobrenome achternaam etternavn
		efternavn efternamn sukunimi nazwisko prijmeni vezeteknev soyad soyadi фамилия επωνυμο`,
	"job_title": `jobtitle employeetitle title position funktion berufsbezeichnung stellenbezeichnung fonction poste puesto cargo qualifica functie functietitel
		stilling befattning stanowisko pozice beosztas unvan должность`,
	"manager_email": "manageremail manager managersemail emailofmanager emailofthemanager managermail supervisor supervisoremail vorgesetzter vorgesetzte emaildesvorgesetzten responsable",
	"groups":        "groups",
}

// entraProperty matches the property in a name of Entra ID's template, such as
// "User name [userPrincipalName] Required". The label before it is translated.
var entraProperty = regexp.MustCompile(`(?i)\[(user ?Principal ?Name|display ?Name|given ?Name|surname|job ?Title)\]`)

// columnKey returns the form in which a name in the header row is looked up.
func columnKey(name string) string {
	if found := entraProperty.FindStringSubmatch(name); found != nil {
		return userstatus.Key(found[1])
	}
	// Unlike square brackets, parentheses tell columns apart: "Email (private)".
	return userstatus.Key(strings.ReplaceAll(normalize.Fold(name), "(", " "))
}

// userColumn returns the column that a name in the header row means; "": none.
func userColumn(name string) string {
	key := columnKey(name)
	for column, names := range userColumnNames {
		if slices.Contains(strings.Fields(names), key) {
			return column
		}
	}
	return userstatus.Named(name)
}

// isDirectoryExport reports whether a header row is that of Entra ID or Google Workspace.
// Their files have dozens of other columns, none of which is a typing error.
func isDirectoryExport(head []string) bool {
	has := func(key string) bool {
		return slices.ContainsFunc(head, func(name string) bool { return columnKey(name) == key })
	}
	google := slices.ContainsFunc(head, func(name string) bool { return strings.EqualFold(name, "Email Address [Required]") })
	return google || (has("userprincipalname") && has("displayname"))
}

// cellsOf returns the cells of a column, of the rows that can be read.
func cellsOf(t *table.Table, column int) []string {
	cells := make([]string, 0, len(t.Rows))
	for _, row := range t.Rows {
		if row.Err == nil {
			cells = append(cells, row.Cells[column])
		}
	}
	return cells
}

// importedID matches the ids that newID returns.
var importedID = regexp.MustCompile(`^(?i)[a-z2-7]{26}$`)

// recognize returns what each column of a file holds, judging by its name and its cells;
// "": nothing that is imported.
func recognize(t *table.Table, statuses statusColumns) []string {
	holds := make([]string, len(t.Head))
	for i, name := range t.Head {
		switch statuses[i].authority {
		case statusNone:
			holds[i] = recognizeColumn(name, cellsOf(t, i))
		case statusGuessed, statusCertain:
			holds[i] = statuses[i].kind
		}
	}
	return holds
}

// hasColumn reports whether the header row has a name that a request gives.
func hasColumn(t *table.Table, name string) bool {
	return slices.ContainsFunc(t.Head, func(cell string) bool { return normalize.Fold(cell) == normalize.Fold(normalize.Line(name)) })
}

// recognizeColumn returns what one column holds. Some names are also common for other
// things, so the cells decide.
func recognizeColumn(name string, cells []string) string {
	switch columnKey(name) {
	case "id": // or that of another system
		if slices.ContainsFunc(cells, importedID.MatchString) {
			return "id"
		}
	case "services", "service": // or a department
		if slices.ContainsFunc(cells, namesService) {
			return "services"
		}
	}
	holds := userColumn(name)
	if holds == "manager_email" {
		text := strings.Join(cells, "")
		if text != "" && !strings.Contains(text, "@") {
			return "" // many directories export the manager's name
		}
	}
	return holds
}

// namesService reports whether a cell lists a service.
func namesService(cell string) bool {
	return indirectService.MatchString(cell) || slices.ContainsFunc(directServices(cell), func(name string) bool { return serviceCalled(name) != "" })
}

// directServices returns the names of the services in which a cell asks for a direct entry.
func directServices(cell string) []string {
	return listed(indirectService.ReplaceAllString(cell, ";"), listSeparators+",")
}

// isInformational reports whether a column that holds nothing to import is skipped unasked:
// the ids of another system, or the way that an export describes.
func isInformational(name string) bool {
	key := columnKey(name)
	return key == "id" || key == columnKey(inclusionColumn)
}

// serviceCalled returns the id of the service with a name or id; "": none.
func serviceCalled(name string) string {
	key := strings.TrimSuffix(userstatus.Key(name), "services")
	for _, s := range services {
		if key == s.id || key == userstatus.Key(s.name) {
			return s.id
		}
	}
	return ""
}

// listSeparators separate the names in a cell.
const listSeparators = ";|\n"

// listed returns the names in a cell.
func listed(cell, separators string) []string {
	var names []string
	for name := range strings.FieldsFuncSeq(cell, func(r rune) bool { return strings.ContainsRune(separators, r) }) {
		name = strings.TrimSpace(name)
		if name != "" {
			names = append(names, name)
		}
	}
	return names
}

// dropExample removes the example row of Entra ID's template, and returns its line; 0: the
// file has none.
func dropExample(t *table.Table) int {
	if len(t.Rows) == 0 || !slices.ContainsFunc(t.Head, entraProperty.MatchString) {
		return 0
	}
	line := t.Rows[0].Line
	lines := strings.SplitN(t.Text, "\n", line+1) // the row may have too few cells to be read
	if line > len(lines) {
		return 0
	}
	text := strings.ToLower(strings.TrimLeft(lines[line-1], `" `))
	if !strings.HasPrefix(text, "example:") && !strings.Contains(text, "chris@contoso.com") {
		return 0
	}
	t.Rows = t.Rows[1:]
	return line
}
