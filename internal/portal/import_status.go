package portal

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/internal/format/normalize"
	"github.com/pemba-authz/pemba/internal/format/table"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	"github.com/pemba-authz/pemba/internal/portal/userstatus"
)

// statusAuthority is what a column may do to the status of a user.
type statusAuthority int

const (
	// statusNone is that of a column that does not look like a status.
	statusNone statusAuthority = iota
	// statusIgnored is that of a column that looks like one, and is not read as one.
	statusIgnored
	// statusSecondary is that of a column whose values resemble statuses, in a file that has
	// a status column by name. It changes nobody, but fails the rows that it contradicts.
	statusSecondary
	// statusGuessed is that of a column that is recognized by word lists. It may deactivate.
	statusGuessed
	// statusCertain is that of a mapped or documented column. Only it may reactivate, because
	// that restores all roles of a user.
	statusCertain
)

// statusColumn says how a column of a file is read as a status.
type statusColumn struct {
	label     string // as in the header row
	kind      string // userstatus.Active or userstatus.Inactive
	authority statusAuthority
}

func (c statusColumn) isRead() bool { return c.authority >= statusSecondary }

// statusColumns has an entry for each column of a file.
type statusColumns []statusColumn

// findStatusColumns decides which columns hold the status. columns is the request's mapping,
// and guesses are the status columns that the client has preselected.
func findStatusColumns(t *table.Table, columns, guesses map[string]string) statusColumns {
	found := make(statusColumns, len(t.Head))
	explicit := slices.ContainsFunc(t.Head, func(label string) bool {
		to, _ := mappedTo(columns, label)
		return isStatus(to)
	})
	understood := make([]bool, len(t.Head))
	hasFlag := false // an understood column is not called status, but for example enabled
	for i, label := range t.Head {
		c := recognizeStatus(label, cellsOf(t, i), guesses)
		to, mapped := mappedTo(columns, label)
		switch {
		case isStatus(to):
			c.authority = statusCertain
			if userstatus.Named(label) != userstatus.Inactive { // "Blocked: yes" never means active
				c.kind = to
			}
		case to != "":
			c.authority = statusNone
		case mapped, explicit:
			c.authority = min(c.authority, statusIgnored)
		}
		understood[i] = c.authority >= statusGuessed && slices.ContainsFunc(cellsOf(t, i), func(cell string) bool {
			_, ok := userstatus.Read(c.kind, label, cell, normalize.Truth)
			return ok
		})
		hasFlag = hasFlag || (understood[i] && !strings.HasSuffix(columnKey(label), "status"))
		found[i] = c
	}
	hasNamed := slices.Contains(understood, true)
	directory := isDirectoryExport(t.Head)
	for i := range found {
		c := &found[i]
		switch {
		case c.authority == statusSecondary && !hasNamed:
			c.authority = statusGuessed
		case c.authority == statusSecondary && directory:
			c.authority = statusNone // such as an organizational unit called Former
		case c.authority == statusGuessed && hasFlag && !understood[i] && strings.HasSuffix(columnKey(c.label), "status"):
			c.authority = statusIgnored // beside the account's status, this is another, such as "Contractor"
		}
	}
	return found
}

// recognizeStatus judges one column without regard to the others.
func recognizeStatus(label string, cells []string, guesses map[string]string) statusColumn {
	guess, _ := mappedTo(guesses, label)
	c := statusColumn{label: label, kind: cmp.Or(userstatus.Named(label), guess)}
	switch {
	case userstatus.Documented(label):
		c.authority = statusCertain
	case c.kind != "":
		c.authority = statusGuessed
	case userColumn(label) == "" && recognizeColumn(label, cells) == "" && userstatus.Guessed(label, cells):
		c.kind = userstatus.Active
		c.authority = statusSecondary
	}
	return c
}

// checkGuesses validates the request's guessed_columns.
func checkGuesses(t *table.Table, guesses map[string]string) error {
	for _, from := range slices.Sorted(maps.Keys(guesses)) {
		if !isStatus(guesses[from]) {
			return invalid("guessed_columns", "%.60q is mapped to %.60q; use active or inactive, and map other fields in columns", from, guesses[from])
		}
		if !hasColumn(t, from) {
			return invalid("guessed_columns", "the header row has no column %.60q", from)
		}
	}
	return nil
}

// warnings names the columns that are not read as their names suggest.
func (s statusColumns) warnings(t *table.Table) []string {
	var warnings []string
	hasStatus := slices.ContainsFunc(s, statusColumn.isRead)
	for i, c := range s {
		switch {
		case c.authority == statusGuessed && userstatus.Named(c.label) == "":
			warnings = append(warnings, fmt.Sprintf("the column %.60q is read as the users' status, which is a guess", c.label))
		case c.authority != statusIgnored || cmp.Or(cellsOf(t, i)...) == "":
		case hasStatus:
			warnings = append(warnings, fmt.Sprintf("the status column %.60q is skipped; another column decides who is active", c.label))
		default:
			warnings = append(warnings, fmt.Sprintf("the status column %.60q is skipped, so users who have left may be imported as active", c.label))
		}
	}
	return warnings
}

// mapping returns the explicit mapping of all columns that are read. Mapping only some would
// reactivate the users whom the others report as leavers.
func (s statusColumns) mapping() map[string]string {
	mapping := map[string]string{}
	for _, c := range s {
		if c.isRead() {
			mapping[c.label] = c.kind
		}
	}
	return mapping
}

// statusCell is a cell of a status column. The zero value stands for no cell.
type statusCell struct {
	statusColumn
	text string
}

// readStatus reads the status cells of a row. Despite an error, the row may say that its user
// has left; see deactivateLeavers.
func (row *userRow) readStatus(columns statusColumns, cells []string) error {
	var active, left, unknown statusCell // of each meaning, the cell with the highest authority
	for i, c := range columns {
		text, _ := textOfCell(cells[i])
		if !c.isRead() || text == "" {
			continue
		}
		meaning := &left
		switch isActive, ok := userstatus.Read(c.kind, c.label, text, normalize.Truth); {
		case !ok:
			meaning = &unknown
		case isActive:
			meaning = &active
		}
		if c.authority > meaning.authority {
			*meaning = statusCell{c, text}
		}
	}
	switch {
	case left.authority >= statusGuessed:
		row.active = new(false)
	case active.authority == statusCertain:
		row.active = new(true)
	case active.isRead():
		row.guessedActive = true
	}
	if unknown.authority >= statusGuessed {
		row.doubt = unknown.notUnderstood()
	}
	switch {
	case unknown.authority >= max(statusGuessed, active.authority, left.authority):
		return unknown.notUnderstood()
	case left.authority == statusCertain:
		return nil
	case left.isRead() && active.isRead():
		return invalid("active", "the columns %.60q (%.40q) and %.60q (%.40q) disagree; map the one that holds the status: %.60q to %s, or %.60q to %s",
			left.label, left.text, active.label, active.text, left.label, left.kind, active.label, active.kind)
	case left.authority == statusSecondary:
		return invalid("active", "the status is empty, but the column %.60q has %.40q; map the column that holds the status to active", left.label, left.text)
	}
	return nil
}

// notUnderstood returns the error for a cell that is no known status.
func (c statusCell) notUnderstood() error {
	advice := ""
	if c.authority != statusCertain {
		advice = fmt.Sprintf("; if %.60q is not the status, skip it, or map the right column to active", c.label)
	}
	if c.kind == userstatus.Inactive || columnKey(c.label) == "active" {
		return invalid("active", "%.40q is neither true nor false%s", c.text, advice)
	}
	return invalid("active", "the status %.40q in the column %.60q is not understood; use active or inactive%s", c.text, c.label, advice)
}

// noteWithheld marks the rows of deactivated users whom only a guessed column calls active,
// and reports the mapping that would reactivate them.
func (im *importing) noteWithheld(v *view, columns statusColumns) error {
	withheld := 0
	for _, row := range im.rows {
		if !im.request.Update || row.done || !row.guessedActive || row.user == "" {
			continue
		}
		active, err := v.active(row.user)
		if err != nil {
			return err
		}
		if !active {
			row.withheld = true
			withheld++
		}
	}
	if withheld == 0 {
		return nil
	}
	mapping := columns.mapping()
	var pairs []string
	for _, label := range slices.Sorted(maps.Keys(mapping)) {
		pairs = append(pairs, fmt.Sprintf("%.60q to %s", label, mapping[label]))
	}
	im.resp.ReactivatingColumns = mapping
	im.resp.Warnings = append(im.resp.Warnings, fmt.Sprintf("the import leaves %s deactivated, because a guessed status column reactivates nobody; if they should regain their access, map %s",
		humanize.Count(withheld, "user"), enumerate(pairs, "and")))
	return nil
}
