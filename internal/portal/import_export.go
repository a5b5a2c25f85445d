package portal

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/grpc"

	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// exportPart is the size of one message of an export, in bytes.
const exportPart = 32 << 10

// parts collects lines and sends them in messages of about exportPart.
type parts struct {
	buf  strings.Builder
	send func(string) error
}

func (p *parts) line(line string) error {
	p.buf.WriteString(line)
	if p.buf.Len() < exportPart {
		return nil
	}
	return p.flush()
}

func (p *parts) flush() error {
	text := p.buf.String()
	p.buf.Reset()
	if text == "" {
		return nil
	}
	return p.send(text)
}

// ExportUsers streams users as CSV in the format that ImportUsers reads. It begins with a
// byte order mark, without which spreadsheets do not recognize UTF-8. A spreadsheet of
// any language can save the file without changing its content. New columns come last, so
// that programs find the others where they have always been.
func (s *peopleService) ExportUsers(r *portalv1.ExportUsersRequest, stream grpc.ServerStreamingServer[portalv1.ExportUsersResponse]) error {
	rows, err := s.exported(r, stream)
	if err != nil {
		return err
	}
	p := &parts{send: func(text string) error { return stream.Send(&portalv1.ExportUsersResponse{Csv: text}) }}
	head := append(slices.Clone(UserColumns), "id")
	if exportsInclusion(r) {
		head = append(head, inclusionColumn)
	}
	if err := p.line(byteOrderMark + csvLine(head...)); err != nil {
		return err
	}
	for _, row := range rows {
		d := &row.doc
		cells := []string{exactCell(d.Email), exactCell(d.GivenName), exactCell(d.Surname), exactCell(d.JobTitle), exactCell(d.ManagerEmail), strconv.FormatBool(!row.deactivated), row.id}
		if exportsInclusion(r) {
			cells = append(cells, row.inclusion)
		}
		if err := p.line(csvLine(cells...)); err != nil {
			return err
		}
	}
	return p.flush()
}

// exportsInclusion reports whether an export has the inclusionColumn.
func exportsInclusion(r *portalv1.ExportUsersRequest) bool {
	return r.Service != portalv1.Service_SERVICE_UNSPECIFIED && countsGroups(r)
}

// exportedUser is a row of an export.
type exportedUser struct {
	*personRow
	inclusion string // how the user is included in the export's service
}

// exported returns the users to export, by name. It releases the directory before they
// are sent, so that a slow client does not hold up others.
func (s *peopleService) exported(r *portalv1.ExportUsersRequest, stream grpc.ServerStream) ([]exportedUser, error) {
	ctx := stream.Context()
	l, err := s.list(ctx)
	if err != nil {
		return nil, err
	}
	defer l.close()
	if err := l.reads(ctx, "user.export", permissionOn{l.company(), "list_users"}); err != nil {
		return nil, err
	}
	f, err := l.filter(r.Search, r.State, r.Service, r.Role)
	if err == nil && countsGroups(r) {
		err = l.countGroups(ctx, f)
	}
	if err != nil {
		return nil, err
	}
	var rows []exportedUser
	for _, row := range l.listIndex.people[l.caller.Company] {
		if f.selects(row) && !row.doc.Removed { // importing the file would create them again
			rows = append(rows, exportedUser{personRow: row})
		}
	}
	slices.SortFunc(rows, func(a, b exportedUser) int { return cmp.Or(cmp.Compare(a.byName, b.byName), cmp.Compare(a.id, b.id)) })
	if !exportsInclusion(r) {
		return rows, nil
	}
	return rows, l.describeInclusions(rows, r.Service)
}

func (v *view) describeInclusions(rows []exportedUser, service portalv1.Service) error {
	f, err := v.inclusionFinder()
	if err != nil {
		return err
	}
	for i, row := range rows {
		all, err := f.inclusions(row.personRow)
		if err != nil {
			return err
		}
		for _, in := range all {
			if in.Service == service {
				rows[i].inclusion = in.Description
			}
		}
	}
	return nil
}
