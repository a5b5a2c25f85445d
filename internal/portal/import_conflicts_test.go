package portal

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/testenv"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// importsInto creates the active users a and b and the deactivated user c in a new domain, and
// imports rows. In these, "@" ends an address, "#a" is the id of a, and "~" is a new name. It
// returns the sorted results and the domain's users in the same notation.
func (f *firm) importsInto(head string, rows []string) (results, users string) {
	f.t.Helper()
	name := newID()
	domain := "@" + name + ".example"
	created, err := f.people.ImportUsers(as(f.t, f.id, f.ada), &portalv1.ImportUsersRequest{
		Csv: strings.ReplaceAll("email,given_name,active\na@,A,true\nb@,B,true\nc@,C,false", "@", domain),
	})
	done(f.t, err)
	pairs := []string{"@", domain, "~", name, "#a", created.Rows[0].UserId, "#A", strings.ToUpper(created.Rows[0].UserId),
		"#b", created.Rows[1].UserId, "#c", created.Rows[2].UserId}
	file := strings.NewReplacer(pairs...).Replace(head + "\n" + strings.Join(rows, "\n"))
	results, _ = f.previewsAndImports(&portalv1.ImportUsersRequest{Csv: file, Update: true})
	_, users, _ = strings.Cut(f.exports(&portalv1.ExportUsersRequest{Search: domain}), "\n")
	slices.Reverse(pairs)
	normalize := func(text string) string {
		text = strings.NewReplacer(pairs...).Replace(text)
		text = regexp.MustCompile(`\w{26}`).ReplaceAllString(text, "new")
		text = strings.ReplaceAll(strings.TrimSpace(text), "\n ", "\n") // an unreadable row has no address
		return strings.Join(slices.Sorted(strings.SplitSeq(text, "\n")), "; ")
	}
	return normalize(results), normalize(users)
}

func TestImportUsers_ContradictoryRows(t *testing.T) {
	const before = "a@,A,,,,true,#a; b@,B,,,,true,#b; c@,C,,,,false,#c"
	f := found(t)
	for _, c := range []struct{ what, rows, want string }{
		{"a copied row", "n@,N,true,#a a@,A,true,#a", "a@ error id; n@ error id"},
		{"two copies", "n@,N,,#a m@,M,,#A", "m@ error id; n@ error id"},
		{"an invalid original", "n@,N,,#a a@,=A,,#a", "a@ error given_name; n@ error id"},
		{"an id and an address", "n@,N,,#a a@,A,,", "a@ error email; n@ error email"},
		{"one new address", "n@,A,,#a n@,B,,#b", "n@ error email; n@ error email"},
		{"another user's address", "b@,A,false,#a b@,B,false,", "b@ error email; b@ error email"},
		{"names", "n@,N,, n@,N,, N@,M,,", "N@ error email; n@ error email; n@ error email"},
		{"an active user's status", "a@,A,true, a@,A,false,", "a@ error active; a@ error email"},
		{"status and name", "a@,A,false, a@,B,true,", "a@ error active; a@ error email"},
		{"an unknown status", "c@,C,true, c@,C,perhaps,", "c@ error active; c@ error email"},
		{"an unreadable original", "n@,N,,#a a@,A,B,,#a", "error csv; n@ error email"},
		{"an unreadable status", "c@,C,true, c@,C,D,false,#c", "c@ error email; error csv"},
		{"a leaver twice", "a@,X,false, a@,Y,false,", "a@ error email; a@ error email deactivated"},
	} {
		after := before
		if strings.HasSuffix(c.want, "deactivated") {
			after = strings.Replace(before, "true", "false", 1)
		}
		rows := strings.Fields(c.rows)
		for range 2 {
			results, users := f.importsInto("email,given_name,active,id", rows)
			same(t, c.what, results, c.want)
			same(t, c.what, users, after)
			slices.Reverse(rows)
		}
	}
}

func TestImportUsers_DoubtfulStatusReactivatesNobody(t *testing.T) {
	_, users := found(t).importsInto("email,given_name,active,Status", []string{"a@,A,true,Active", "b@,X,true,Contractor", "c@,C,true,On leave"})
	same(t, "users", users, "a@,A,,,,true,#a; b@,X,,,,true,#b; c@,C,,,,false,#c")
}

// outcomes removes the columns of errors from results: a row that contradicts several others
// may name any of them.
func outcomes(results string) string {
	results = regexp.MustCompile(`error \w+`).ReplaceAllString(results, "error")
	return strings.Join(slices.Sorted(strings.SplitSeq(results, "; ")), "; ")
}

// TestImportUsers_OrderIndependent imports random files in several orders. They draw on few
// values, so that most have contradictions.
func TestImportUsers_OrderIndependent(t *testing.T) {
	random := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	pick := func(values ...string) string { return values[random.IntN(len(values))] }
	values := [][]string{
		{"a@", "A@", "b@", "c@", "n@", "N@", "m@", "o@", "wrong"},
		{"A", "A", "A", "B", "B", "=1", ""},
		{"", "", "", "", "", "#a", "#A", "#b", "#c", newID()},
		{"", "", "", "~"},
		{"", "", "", "~", "Claims"},
		{"", "Active", "Active", "Active", "Terminated", "Terminated", "perhaps"},
	}
	f := found(t)
	for range testenv.Size(60, 300) {
		head := "email,given_name,id,job_title,groups," + pick("active", "Status")
		var rows []string
		cells := make([]string, len(values))
		for n := range 2 + random.IntN(4) {
			copied := n > 0 && random.IntN(3) == 0
			edited := random.IntN(len(cells))
			for i := range cells {
				if !copied || i == edited {
					cells[i] = pick(values[i]...)
				}
			}
			rows = append(rows, strings.Join(cells, ","))
		}
		wantResults, wantUsers := f.importsInto(head, rows)
		slices.Reverse(rows)
		for range 2 {
			results, users := f.importsInto(head, rows)
			same(t, fmt.Sprintf("results of %s %q", head, rows), outcomes(results), outcomes(wantResults))
			same(t, fmt.Sprintf("users after %s %q", head, rows), users, wantUsers)
			random.Shuffle(len(rows), func(i, j int) { rows[i], rows[j] = rows[j], rows[i] })
		}
	}
}
