package portal

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/protobuf/proto"

	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// previewsAndImports imports a file after a dry run, whose rows must have the same results.
// It returns a line for each row, and the response of the dry run.
func (f *firm) previewsAndImports(r *portalv1.ImportUsersRequest) (string, *portalv1.ImportUsersResponse) {
	f.t.Helper()
	describe := func(resp *portalv1.ImportUsersResponse) string {
		var out strings.Builder
		for _, row := range resp.Rows {
			words := []string{row.Email, strings.ToLower(strings.TrimPrefix(row.Result.String(), "RESULT_")), row.Column, row.PreviousEmail}
			if row.Deactivated {
				words = append(words, "deactivated")
			}
			if row.Reactivated {
				words = append(words, "reactivated")
			}
			if row.ReactivationWithheld {
				words = append(words, "withheld")
			}
			if row.Invited {
				words = append(words, "invited")
			}
			if row.NeedsSuccessor {
				words = append(words, "needs a successor")
			}
			words = append(append(words, row.Groups...), row.Services...)
			fmt.Fprintln(&out, strings.Join(strings.Fields(strings.Join(words, " ")), " "))
		}
		return out.String()
	}
	dry := proto.CloneOf(r)
	dry.DryRun = true
	preview, err := f.people.ImportUsers(as(f.t, f.id, f.ada), dry)
	done(f.t, err)
	resp, err := f.people.ImportUsers(as(f.t, f.id, f.ada), r)
	done(f.t, err)
	same(f.t, "the dry run", describe(preview), describe(resp))
	same(f.t, "its counts", fmt.Sprint(preview.Reactivated, preview.AddressesChanged), fmt.Sprint(resp.Reactivated, resp.AddressesChanged))
	for _, row := range resp.Rows {
		if (row.Link != "") != row.Invited {
			f.t.Errorf("line %d: the link is %q", row.Line, row.Link)
		}
	}
	return describe(resp), preview
}

func TestImportUsers_DirectoryExports(t *testing.T) {
	for _, name := range []string{"entra-export", "entra-template", "google"} {
		f := found(t)
		file, err := os.ReadFile("testdata/imports/" + name + ".csv")
		done(t, err)
		got, _ := f.previewsAndImports(&portalv1.ImportUsersRequest{File: file, Invite: true, Columns: map[string]string{}})
		same(t, name, got, `
bea@acme.example created invited
cai@acme.example created deactivated
dan@partner.example created invited`)
		for _, want := range []string{"bea@acme.example,Bea,Berg,Analyst,,true,", "cai@acme.example,Cai,Cole,,,false,", "dan@partner.example,Dan,Dahl,,,true,"} {
			if export := f.exports(&portalv1.ExportUsersRequest{}); !strings.Contains(export, want) {
				t.Errorf("%s: %q is missing from\n%s", name, want, export)
			}
		}
		if again := f.imports(&portalv1.ImportUsersRequest{File: file, Update: true}); strings.Count(again, "unchanged") != 3 {
			t.Errorf("%s, repeated:\n%s", name, again)
		}
	}
}

func TestImportUsers_StatusColumns(t *testing.T) {
	f := found(t)
	for i, c := range []struct{ head, cells, want string }{
		{"Status", "Terminated", "created deactivated"},
		{"Employment Status", "Full-time", "created invited"},
		{"Status", "On leave", "error active"},
		{"Status", "Active (until March)", "error active"},
		{"Status", "", "created invited"},
		{"Beschäftigungsstatus", "Gekündigt", "created deactivated"},
		{"is_deactivated", "1", "created deactivated"},
		{"Suspended", "false", "created invited"},
		{"Blocked", "Enabled", "error active"},
		{"Anmeldung blockieren (Ja/Nein) [accountEnabled] Erforderlich", "Ja", "created deactivated"},
		{"userAccountControl", "514", "created deactivated"},
		{"State", "Disabled", "created deactivated"},
		{"Remark", "Resigned", "created deactivated"},
		{"active,Status", "true,Archived", "error active"},
		{"Status,active", "Archived,true", "error active"},
		{"Status,New Status", "Active,Suspnded", "error active"},
		{"active,Status", "true,Contractor", "created invited"},
	} {
		address := fmt.Sprintf("u%d@acme.example", i)
		got, _ := f.previewsAndImports(&portalv1.ImportUsersRequest{Csv: "email,given_name," + c.head + "\n" + address + ",U," + c.cells, Invite: true})
		same(t, c.head+": "+c.cells, got, address+" "+c.want)
	}

	got, _ := f.previewsAndImports(&portalv1.ImportUsersRequest{Csv: "email,given_name,Blocked\nb@acme.example,B,yes", Columns: map[string]string{"Blocked": "active"}})
	same(t, "mapped to active", got, "b@acme.example created deactivated")
	got, _ = f.previewsAndImports(&portalv1.ImportUsersRequest{Csv: "email,given_name,Status\nc@acme.example,C,Active\nc@acme.example,C,Terminated"})
	same(t, "contradiction", got, "c@acme.example error active\nc@acme.example error email")
	_, preview := f.previewsAndImports(&portalv1.ImportUsersRequest{Csv: "email,given_name,Status\nd@acme.example,D,Terminated", Columns: map[string]string{"Status": ""}})
	if !strings.Contains(fmt.Sprint(preview.Warnings), `"Status" is skipped`) {
		t.Errorf("warnings: %q", preview.Warnings)
	}

	read, err := f.people.ReadUserFile(as(t, f.id, f.ada), &portalv1.ReadUserFileRequest{File: []byte("email,State,MFA status,Calendar,ID,Service\na@acme.example,Texas,Inactive,Disabled,17,Comptabilité")})
	done(t, err)
	for _, column := range read.Columns[1:] {
		if column.Holds != "" {
			t.Errorf("%v", column)
		}
	}
}

// TestImportUsers_StatusAuthority imports the same status for a deactivated and an active user.
func TestImportUsers_StatusAuthority(t *testing.T) {
	type mapping = map[string]string
	const (
		reactivated = "changed reactivated"
		withheld    = "unchanged withheld"
		deactivated = "changed deactivated"
		failed      = "error active"
		unchanged   = "unchanged"
	)
	f := found(t)
	for _, c := range []struct {
		head, cells      string
		columns, guesses mapping
		former, current  string
	}{
		{"Active", "true", nil, nil, reactivated, unchanged},
		{"inactive", "no", nil, nil, reactivated, unchanged},
		{"accountEnabled", "True", nil, nil, reactivated, unchanged},
		{"Block sign in (Yes/No) [accountEnabled] Required", "No", nil, nil, reactivated, unchanged},
		{"Email Address [Required],Org Unit Path [Required],Status [READ ONLY]", ",/Former,Active", nil, nil, reactivated, unchanged},
		{"Status [READ ONLY],New Status [UPLOAD ONLY]", "Active,Suspended", nil, nil, unchanged, deactivated},
		{"active,Employment Status", "false,Full-Time", nil, nil, unchanged, deactivated},

		{"Status", "Active", nil, nil, withheld, unchanged},
		{"Active (2019)", "yes", nil, nil, withheld, unchanged},
		{"Employment Status,Suspended", "Full-Time,no", nil, nil, withheld, unchanged},
		{"Stage", "Active", nil, nil, withheld, unchanged},
		{"active,Status", ",Active", nil, nil, withheld, unchanged},
		{"Gone", "no", nil, mapping{"Gone": "inactive"}, withheld, unchanged},
		{"Gone", "yes", nil, mapping{"Gone": "inactive"}, unchanged, deactivated},
		{"Status,Benefits", "Active,Inactive", mapping{"Benefits": ""}, nil, withheld, unchanged},

		{"Employment Status,Position Status", "Full-Time,Terminated", nil, nil, failed, failed},
		{"Position Status,active", "Terminated,true", nil, nil, failed, failed},
		{"Status,Employment Status", "Active,Contractor", nil, nil, failed, failed},
		{"Status,Employment Status", "Terminated,Full-Time", nil, nil, failed, failed + " deactivated"},

		{"Status,Employment Status", "Active,Contractor", mapping{"Status": "active"}, nil, reactivated, unchanged},
		{"Status,active,Stage", "Active,false,Retired", mapping{"status": "active"}, nil, reactivated, unchanged},
		{"Status,active", ",true", mapping{"Status": "active"}, nil, unchanged, unchanged},
		{"Status,Gone", "Active,yes", mapping{"Status": "active", "Gone": "inactive"}, nil, unchanged, deactivated},
	} {
		f.imports(&portalv1.ImportUsersRequest{Csv: "email,given_name,active\nf@acme.example,F,false\nc@acme.example,C,true", Update: true})
		file := fmt.Sprintf("email,%s\nf@acme.example,%s\nc@acme.example,%[2]s\n", c.head, c.cells)
		r := &portalv1.ImportUsersRequest{Csv: file, Columns: c.columns, GuessedColumns: c.guesses, Update: true}
		got, preview := f.previewsAndImports(r)
		same(t, file, got, "f@acme.example "+c.former+"\nc@acme.example "+c.current)
		active := strings.Contains(f.exports(&portalv1.ExportUsersRequest{}), "f@acme.example,F,,,,true")
		if active != (c.former == reactivated) || active != (preview.Reactivated == 1) {
			t.Errorf("%sthe former user is active: %t; %d are counted", file, active, preview.Reactivated)
		}
		if c.former == withheld {
			r.Columns = preview.ReactivatingColumns
			got, _ = f.previewsAndImports(r)
			same(t, file+"with the suggested mapping", got, "f@acme.example changed reactivated\nc@acme.example unchanged")
		}
	}
}

func TestImportUsers_WithheldUserGetsNothing(t *testing.T) {
	f := found(t)
	f.buys(portalv1.Service_SERVICE_MODELER, 3, "admin")
	f.imports(&portalv1.ImportUsersRequest{Csv: "email,given_name,active\nf@acme.example,F,false"})
	got, _ := f.previewsAndImports(&portalv1.ImportUsersRequest{Csv: "email,Status,groups,services\nf@acme.example,Active,Claims,Modeler", Update: true, Reinvite: true})
	same(t, "import", got, "f@acme.example unchanged withheld")
}

func TestImportUsers_ByID(t *testing.T) {
	f := found(t)
	bea := f.hire("Bea", "")
	cid := f.hire("Cid", "")
	export := f.exports(&portalv1.ExportUsersRequest{Search: "bea"})
	got, preview := f.previewsAndImports(&portalv1.ImportUsersRequest{Csv: strings.Replace(export, "bea@", "berg@", 1), Update: true})
	same(t, "changed", got, "berg@acme.example changed bea@acme.example")
	same(t, "counts", fmt.Sprint(preview.Changed, preview.AddressesChanged, preview.Reactivated), "1 1 0")
	same(t, "users", f.names(&portalv1.ListUsersRequest{}), "admin berg cid")

	file := fmt.Sprintf("email,given_name,active,id\ncid@acme.example,Bea,false,%s\nnew@acme.example,New,,%s\nnext@acme.example,Next,,\n", bea, newID())
	got, _ = f.previewsAndImports(&portalv1.ImportUsersRequest{Csv: file, Update: true})
	same(t, "wrong ids", got, "cid@acme.example error email\nnew@acme.example error id\nnext@acme.example created")

	file = fmt.Sprintf("email,given_name,id\ncid@acme.example,Other,\ncole@acme.example,Cid,%s\n", cid)
	got, _ = f.previewsAndImports(&portalv1.ImportUsersRequest{Csv: file, Update: true})
	same(t, "address reused", got, "cid@acme.example error email\ncole@acme.example error email")

	other := f.other("globex")
	got, _ = other.previewsAndImports(&portalv1.ImportUsersRequest{Csv: "email,given_name,id\nbea@globex.example,Bea," + bea, Update: true})
	same(t, "id of another company", got, "bea@globex.example error id")
}

func TestImportUsers_GroupsAndServices(t *testing.T) {
	f := found(t)
	modeler := f.buys(portalv1.Service_SERVICE_MODELER, 3, "admin")
	automation := f.buys(portalv1.Service_SERVICE_AUTOMATION, 10, "admin")
	_, err := (&groupService{Portal: f.Portal}).CreateGroup(as(t, f.id, f.ada), &portalv1.CreateGroupRequest{Name: "Sales, Europe"})
	done(t, err)
	f.hire("Old", "Analyst")
	r := &portalv1.ImportUsersRequest{Update: true, Csv: `email,given_name,job_title,Status,groups,services
old@acme.example,Old,Analyst,Active,"Claims, Legal",modeler
a@acme.example,A,,Terminated,Former,Modeler
b@acme.example,B,,Active,"claims;Sales, Europe",Modeler; Automation
c@acme.example,C,,Active,Unused,Modeler
d@acme.example,D,,Active,,Automation
e@acme.example,E,,Active,Analyst,
f@acme.example,F,Audit,Active,,
h@acme.example,H,,Active,audit,
g@acme.example,G,,Active,,Modeller
`}
	got, preview := f.previewsAndImports(r)
	same(t, "import", got, `
old@acme.example changed Claims Legal Modeler
a@acme.example created deactivated
b@acme.example created Claims Sales, Europe Modeler Automation
c@acme.example error
d@acme.example created Automation
e@acme.example error groups
f@acme.example error job_title
h@acme.example error groups
g@acme.example error services`)
	if len(preview.Effects) != 2 {
		t.Errorf("effects: %v", preview.Effects)
	}
	for _, sub := range []string{modeler, automation} {
		if used := seats(t, f.Portal, "acme", sub); used != 3 {
			t.Errorf("%s: %d licenses are used", sub, used)
		}
	}
	if again := f.imports(r); strings.Count(again, "unchanged") != 4 {
		t.Errorf("repeated:\n%s", again)
	}
}

func TestImportUsers_Successors(t *testing.T) {
	f := found(t)
	sub := f.buys(portalv1.Service_SERVICE_MODELER, 10, "admin")
	f.imports(&portalv1.ImportUsersRequest{Csv: "email,given_name,services\nbea@acme.example,Bea,Modeler\ncid@acme.example,Cid,Modeler"})
	ids := regexp.MustCompile(`(?m)^(?:bea|cid)@.*,(\w+)$`).FindAllStringSubmatch(f.exports(&portalv1.ExportUsersRequest{}), -1)
	for _, id := range ids {
		_, err := (&workspaceService{Portal: f.Portal}).CreateWorkspace(as(t, f.id, id[1]), &portalv1.CreateWorkspaceRequest{SubscriptionId: sub, Name: "Of " + id[0][:3]})
		done(t, err)
	}
	r := &portalv1.ImportUsersRequest{Csv: "email,given_name,Status\nbea@acme.example,=1,Terminated", Update: true}
	got, _ := f.previewsAndImports(r)
	same(t, "without a successor", got, "bea@acme.example error given_name needs a successor")
	r.Successors = []string{ids[0][1], f.ada}
	got, preview := f.previewsAndImports(r)
	same(t, "with a successor", got, "bea@acme.example error given_name deactivated")
	if !strings.Contains(fmt.Sprint(preview.Effects), "Ada Min becomes owner of") {
		t.Errorf("effects: %v", preview.Effects)
	}
	if !strings.Contains(fmt.Sprint(preview.Warnings), "a successor has left too") {
		t.Errorf("warnings: %q", preview.Warnings)
	}
	got, preview = f.previewsAndImports(&portalv1.ImportUsersRequest{Csv: "email,Status\ncid@acme.example,Terminated", Update: true, WithoutOwner: true})
	same(t, "without an owner", got, "cid@acme.example changed deactivated")
	if !strings.Contains(fmt.Sprint(preview.Effects), "without an active owner") {
		t.Errorf("effects: %v", preview.Effects)
	}
}

// TestImportUsers_Interrupted ends the call after some rows. Those were invited, and the
// repetition imports and invites the others.
func TestImportUsers_Interrupted(t *testing.T) {
	f := found(t)
	var file strings.Builder
	file.WriteString("email,given_name,groups\n")
	const rows = 3 * importBatch
	for i := range rows {
		fmt.Fprintf(&file, "u%d@acme.example,U,Claims\n", i)
	}
	r := &portalv1.ImportUsersRequest{Csv: file.String(), Update: true, Invite: true}
	ctx, cancel := context.WithCancel(as(t, f.id, f.ada))
	defer cancel()
	links := &linkCounter{Handler: f.Portal.log.Handler(), first: cancel}
	f.Portal.log = slog.New(links)
	if _, err := f.people.ImportUsers(ctx, r); err == nil {
		t.Fatal("the import was not interrupted")
	}
	got, _ := f.previewsAndImports(r)
	if strings.Count(got, "unchanged") != importBatch || strings.Contains(got, "error") || links.count.Load() != rows {
		t.Errorf("%d links were made; the repetition:\n%s", links.count.Load(), got)
	}
}

// linkCounter counts the links whose creation is logged, and calls first for the first one.
type linkCounter struct {
	slog.Handler
	first func()
	count atomic.Int32
}

func (c *linkCounter) Enabled(context.Context, slog.Level) bool { return true }

func (c *linkCounter) Handle(_ context.Context, r slog.Record) error {
	if strings.HasPrefix(r.Message, "a one-time link") && c.count.Add(1) == 1 {
		c.first()
	}
	return nil
}

func TestImportUsers_Reinvite(t *testing.T) {
	f := found(t)
	const file = "email,given_name,Status\nbea@acme.example,Bea,Active\ncid@acme.example,Cid,Terminated\n"
	f.previewsAndImports(&portalv1.ImportUsersRequest{Csv: file, Invite: true})
	got, _ := f.previewsAndImports(&portalv1.ImportUsersRequest{Csv: file, Invite: true, Update: true})
	same(t, "repeated", got, "bea@acme.example unchanged\ncid@acme.example unchanged")
	got, _ = f.previewsAndImports(&portalv1.ImportUsersRequest{Csv: "email\nbea@acme.example\ncid@acme.example\n", Update: true, Reinvite: true})
	same(t, "reinvited", got, "bea@acme.example unchanged invited\ncid@acme.example unchanged")
}

// BenchmarkImportUsers imports users into groups, half of which are in a subscription.
func BenchmarkImportUsers(b *testing.B) {
	for _, rows := range []int{1_000, 10_000} {
		for _, dryRun := range []bool{true, false} {
			b.Run(fmt.Sprintf("rows=%d/dry=%t", rows, dryRun), func(b *testing.B) {
				for range b.N {
					b.StopTimer()
					f := found(b)
					ctx := WithCaller(context.Background(), CallerOf(as(b, f.id, f.ada)))
					sub := f.buys(portalv1.Service_SERVICE_MODELER, 20_000, "admin")
					for i := range 10 {
						members := []*portalv1.Member{theGroup(f.group(fmt.Sprint("Team", i)))}
						_, err := (&subscriptionService{Portal: f.Portal}).IncludeUsers(ctx, &portalv1.IncludeUsersRequest{Id: sub, Members: members, Role: roleUser})
						done(b, err)
					}
					var file strings.Builder
					file.WriteString("email,given_name,groups\n")
					for i := range rows {
						fmt.Fprintf(&file, "u%d@acme.example,U,Team%d\n", i, i%20)
					}
					b.StartTimer()
					resp, err := f.people.ImportUsers(ctx, &portalv1.ImportUsersRequest{Csv: file.String(), DryRun: dryRun})
					done(b, err)
					if int(resp.Created) != rows {
						b.Fatalf("%d users were created", resp.Created)
					}
				}
			})
		}
	}
}
