package witness

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

// manyTypes has 2,500 rules. Each type inherits from a project, which inherits from an organization.
func manyTypes() string {
	var b strings.Builder
	b.WriteString(`definition user {}
definition service {}
definition kind0 {}
definition group {
	relation member: user | service | group#member
}
definition org {
	relation parent: org
	relation owner: user | group#member
	relation staff: user | service
	relation suspended: user
	permission member = (owner + staff + parent->member) - suspended
	permission admin = (owner + parent->admin) & member
}
`)
	for i := 1; i <= 100; i++ {
		fmt.Fprintf(&b, `definition kind%d {
	relation org: org
	relation parent: kind%d | kind%d
	relation owner: user | service
	relation editor: user | group#member
	relation viewer: user | group#member
	relation blocked: user | group#member
	permission manage = org->admin + (owner & org->member)
	permission delete = (manage + parent->delete) - blocked
	permission edit = (manage + (editor & org->member) + parent->edit) - blocked
	permission view = (edit + viewer + parent->view) - blocked
	permission audit = (org->admin + parent->audit + owner) & view
	permission share = (manage + editor) & edit & org->member
}
`, i, i, i/2)
	}
	return b.String()
}

// BenchmarkReport compares all permissions after one edit.
func BenchmarkReport(b *testing.B) {
	portal, err := os.ReadFile("../../portal/schema.zed")
	if err != nil {
		b.Fatal(err)
	}
	for _, c := range []struct{ name, text, from, to string }{
		{"portal", string(portal), "editor_power = editor & subscription->member", "editor_power = editor"},
		{"2500rules", manyTypes(), "(owner + parent->admin) & member", "owner + parent->admin"},
	} {
		b.Run(c.name, func(b *testing.B) {
			before := compile(b, c.text)
			after := compile(b, strings.Replace(c.text, c.from, c.to, 1))
			for b.Loop() {
				report, err := New(before, after, false).Report(b.Context(), nil)
				if err != nil || len(report.Effects) == 0 {
					b.Fatalf("%v, %v", report, err)
				}
				undecided := 0
				for _, p := range report.Permissions {
					if p.Findings[Gain].Undecided+p.Findings[Loss].Undecided != "" {
						undecided++
					}
				}
				b.ReportMetric(float64(len(report.Effects[0].Examples)), "reached")
				b.ReportMetric(float64(undecided), "undecided")
			}
		})
	}
}
