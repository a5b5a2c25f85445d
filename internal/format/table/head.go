package table

import (
	"slices"
)

// separators are the supported separators, the most common first.
const separators = ",;\t|"

// looked is the number of rows that are examined to find the header and the separator.
const looked = 50

// separated finds the separator and the header. The header is nil if the text has no
// content.
func (r *Reader) separated(text string) (*scanner, *record) {
	var best *scanner
	var head *record
	most := -1
	for _, by := range separators {
		s := &scanner{text: text, by: by}
		found, score := r.head(s)
		if found == nil { // the text has nothing but separators
			return nil, nil
		}
		if score > most {
			best = s
			head = found
			most = score
		}
	}
	return best, head
}

// head returns the header, and a score for how certain it is. The header is the row with
// the most known column names. Above it there may be a title, which has fewer cells.
func (r *Reader) head(s *scanner) (head *record, score int) {
	var rows []*record
	s.begin()
	for row := s.next(); row != nil && len(rows) < looked; row = s.next() {
		if row.texts() > 0 || row.err != nil {
			rows = append(rows, row)
		}
	}
	known, widest := 0, 0
	for _, row := range rows {
		if n, texts := r.names(row.cells), row.texts(); n > known && texts > widest {
			head = row
			known = n
		}
		widest = max(widest, row.texts())
	}
	if len(rows) == 0 {
		return nil, 0
	}
	if head == nil { // the caller will report its unknown names
		head = rows[max(0, slices.IndexFunc(rows, func(row *record) bool { return row.texts() > 1 }))]
	}
	sameWidth := 0
	for _, row := range rows {
		if len(row.cells) == len(head.cells) && len(row.cells) > 1 {
			sameWidth++
		}
	}
	return head, known*(looked+1) + sameWidth
}

// names counts the cells that are known column names.
func (r *Reader) names(cells []string) int {
	n := 0
	for _, cell := range (&record{cells: cells}).clean() {
		if cell != "" && r.Known(cell) {
			n++
		}
	}
	return n
}
