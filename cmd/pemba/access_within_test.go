package main

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/cli/nodeserver"
	"github.com/pemba-authz/pemba/internal/format/fgafile"
	"github.com/pemba-authz/pemba/internal/testenv/clitest"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

const reviewedSchema = `definition user {}
definition team { relation member: user }
definition org {
	relation admin: user
	relation team: team
}
definition doc {
	relation org: org
	relation parent: doc
	relation viewer: user | user:* | team#member
	permission view = viewer + org->admin + parent->view
}`

const reviewedModel = `model
  schema 1.1
type user
type team
  relations
    define member: [user]
type org
  relations
    define admin: [user]
    define team: [team]
type doc
  relations
    define org: [org]
    define parent: [doc]
    define viewer: [user, user:*, team#member]
    define view: viewer or admin from org or view from parent
`

// reviewedData is the main schema or a store, with the same rules.
type reviewedData struct {
	*testing.T
	client  *cli.Client
	flags   []string
	storeID string
}

func newReviewedData(t *testing.T, inStore bool) *reviewedData {
	conn := servertest.Listen(t, nil).Dial(t)
	d := &reviewedData{T: t, client: cli.NewClient(conn), flags: []string{"--insecure", "--token", "key", "--endpoint", conn.Target()}}
	if !inStore {
		d.writeSchema(reviewedSchema)
		return d
	}
	created, err := d.client.OpenFGA.CreateStore(t.Context(), &fga.CreateStoreRequest{Name: "reviewed"})
	d.require(err)
	d.storeID = created.Id
	d.flags = append(d.flags, "--store", "reviewed")
	d.writeModel(reviewedModel)
	return d
}

func (d *reviewedData) require(err error) {
	d.Helper()
	if err != nil {
		d.Fatal(err)
	}
}

func (d *reviewedData) writeSchema(text string) {
	_, err := d.client.Schemas.WriteSchema(d.Context(), &v1.WriteSchemaRequest{Schema: text})
	d.require(err)
}

func (d *reviewedData) writeModel(text string) string {
	m, err := fgafile.ParseModel("reviewed.fga", text)
	d.require(err)
	written, err := d.client.OpenFGA.WriteAuthorizationModel(d.Context(), &fga.WriteAuthorizationModelRequest{StoreId: d.storeID, SchemaVersion: "1.1", TypeDefinitions: m.TypeDefinitions})
	d.require(err)
	return written.AuthorizationModelId
}

// write makes one revision, and returns its number. A relationship after "-" is deleted.
func (d *reviewedData) write(relationships string) string {
	var updates []*v1.RelationshipUpdate
	tuples := &fga.WriteRequest{StoreId: d.storeID}
	for word := range strings.FieldsSeq(relationships) {
		text, deletes := strings.CutPrefix(word, "-")
		r := servertest.ParseRelationship(d, text)
		update := &v1.RelationshipUpdate{Operation: v1.RelationshipUpdate_OPERATION_TOUCH, Relationship: servertest.Relationship(d, text)}
		if deletes {
			update.Operation = v1.RelationshipUpdate_OPERATION_DELETE
			key := &fga.TupleKeyWithoutCondition{Object: r.Resource.String(), Relation: r.Relation, User: r.Subject.String()}
			tuples.Deletes = &fga.WriteRequestDeletes{TupleKeys: append(tuples.Deletes.GetTupleKeys(), key)}
		} else {
			key := &fga.TupleKey{Object: r.Resource.String(), Relation: r.Relation, User: r.Subject.String()}
			tuples.Writes = &fga.WriteRequestWrites{TupleKeys: append(tuples.Writes.GetTupleKeys(), key)}
		}
		updates = append(updates, update)
	}
	var err error
	if d.storeID == "" {
		_, err = d.client.Permissions.WriteRelationships(d.Context(), &v1.WriteRelationshipsRequest{Updates: updates})
	} else {
		_, err = d.client.OpenFGA.Write(d.Context(), tuples)
	}
	d.require(err)
	changes, err := d.client.Changes.ListChanges(d.Context(), &pembav1.ListChangesRequest{StoreId: d.storeID, Limit: 1})
	d.require(err)
	return fmt.Sprint(changes.Changes[0].Revision)
}

func (d *reviewedData) run(command string) (code int, stdout, stderr string) {
	return runReview(d.Context(), append(strings.Fields(command), d.flags...))
}

func runReview(ctx context.Context, args []string) (code int, stdout, stderr string) {
	var out, notes strings.Builder
	a := &cli.App{Stdout: &out, Stderr: &notes, NewNodeServer: nodeserver.New}
	root := newRoot(a)
	root.SetArgs(args)
	code = a.Report(root.ExecuteContext(ctx))
	return code, out.String(), notes.String()
}

// lines returns the lines of a successful command that match a pattern.
func (d *reviewedData) lines(command, pattern string) []string {
	d.Helper()
	code, out, notes := d.run(command)
	if code != 0 {
		d.Fatalf("%s: exit code %d: %s", command, code, notes)
	}
	return regexp.MustCompile(`(?m)^.*(`+pattern+`).*$`).FindAllString(out, -1)
}

const reviewedLinks = " --cascade doc#org --cascade doc#parent --owns org#team"

func TestReviewOfOneTenant(t *testing.T) {
	for kind, inStore := range map[string]bool{"schema": false, "store": true} {
		t.Run(kind, func(t *testing.T) {
			d := newReviewedData(t, inStore)
			var all []string
			for _, org := range []string{"a", "b"} {
				all = append(all, strings.ReplaceAll(`org:X#admin@user:X-boss org:X#team@team:X-eng team:X-eng#member@user:X-dev
					doc:X-top#org@org:X doc:X-top#viewer@team:X-eng#member doc:X-sub#parent@doc:X-top doc:X-sub#viewer@user:guest
					doc:X-open#org@org:X doc:X-open#viewer@user:* doc:X-below#parent@doc:X-open
					doc:X-gone#org@org:X doc:X-gone#viewer@user:guest`, "X", org))
			}
			first := d.write(strings.Join(all, " ") + " doc:moved#org@org:a org:c#admin@user:c-boss doc:c-top#org@org:c")
			d.write("-doc:a-gone#org@org:a -doc:a-gone#viewer@user:guest -doc:b-gone#org@org:b -doc:b-gone#viewer@user:guest")
			d.write("doc:a-brief#viewer@user:early doc:b-new#viewer@user:early")
			d.write("doc:a-brief#parent@doc:a-sub doc:a-new#org@org:a doc:b-new#org@org:b")
			d.write("-doc:a-brief#parent@doc:a-sub -doc:a-brief#viewer@user:early")
			d.write("-team:a-eng#member@user:a-dev team:a-eng#member@user:a-hire team:b-eng#member@user:b-hire")
			d.write("-org:c#admin@user:c-boss -doc:c-top#org@org:c")
			beforeMove := d.write("doc:moved#viewer@user:before")
			d.write("-doc:moved#org@org:a doc:moved#org@org:b")
			d.write("doc:moved#viewer@user:after")

			const ofA = `(^|[ ,])(doc|team|org):a[-#,]`
			list := "access list -o csv"
			diff := "access diff -o csv --from " + first
			changes := "relationship changes --examples 100 --limit 0"
			// A review of one tenant has exactly that tenant's lines of the whole review.
			for _, c := range []struct{ command, tenant, lines, want string }{
				{list, "a", `:`, `^(doc|team|org):a[-,]`},
				{list + " --at " + first, "a", `:`, `^((doc|team|org):a[-,]|doc:moved)`},
				{list + " --all-relations", "b", `:`, `^((doc|team|org):b[-,]|doc:moved)`},
				{list + " --subject user:guest", "a", `:`, `^doc:a-`},
				{list + " --resource doc --permission doc#view", "a", `:`, `^doc:a-`},
				{list + " --resource doc:a-sub", "a", `:`, `^doc:a-sub`},
				{diff, "a", `:`, `^\w+,(doc|team|org):(a[-,]|moved)`},
				{diff + " --subject user:guest", "a", `:`, `^\w+,doc:a-gone`},
				{diff, "c", `:`, `^\w+,(doc|org):c[-,]`},
				{changes + " --to " + beforeMove, "a", `@`, ofA + `| doc:moved#`},
				{changes + " --filter @user:guest", "a", `@`, ofA},
				{changes + " --filter doc:a-brief", "a", `@`, ofA},
				{changes, "c", `@`, ` (doc|org):c[-#]`},
			} {
				command := c.command + " --within org:" + c.tenant + reviewedLinks
				got := d.lines(command, c.lines)
				want := d.lines(c.command, c.want)
				if len(want) == 0 || !slices.Equal(got, want) {
					t.Errorf("%s:\n%s\nwant:\n%s", command, strings.Join(got, "\n"), strings.Join(want, "\n"))
				}
			}

			const inA = " --within org:a" + reviewedLinks
			for _, c := range []struct {
				command    string
				code       int
				has, lacks string
			}{
				{list + inA, 0, "doc:a-sub,view,user:guest,allowed,,,,direct\n", "b-"},
				{list + inA, 0, "doc:a-top,view,user:a-hire,allowed,,,,group team:a-eng#member\n", "b-"},
				{list + inA, 0, "doc:a-sub,view,user:a-boss,allowed,,,,parent doc:a-top\n", "b-"},
				{list + inA, 0, "doc:a-open,view,user:*,allowed,,,,wildcard user:*\n", "earlier models"},
				{list + inA + " --subject user:stranger", 0, "doc:a-below,view,user:stranger,allowed,,,,wildcard user:*\n", "b-"},
				{list + inA + " --resource doc:b-top", 0, "0 rows", "b-"},
				{"access diff --from " + first + inA, 0, "not compared: anything outside --within org:a", "doc:b-"},
				{changes + inA, 0, "doc:moved#viewer@user:before", "user:after"},
				{changes + inA, 0, "delete doc:moved#org@org:a", "b-"},
				{changes + " --within org:b" + reviewedLinks, 0, "doc:moved#viewer@user:after", "user:before"},
				{changes + " --within org:b" + reviewedLinks, 0, "delete doc:moved#org@org:a", "create doc:moved#org@org:a"},
			} {
				code, out, notes := d.run(c.command)
				if code != c.code || !strings.Contains(out+notes, c.has) || strings.Contains(out+notes, c.lacks) {
					t.Errorf("%s: exit code %d, want %q without %q:\n%s%s", c.command, code, c.has, c.lacks, out, notes)
				}
			}

			// A document with two parents is in both reviews, until it loses one.
			shared := d.write("doc:both#org@org:a doc:both#org@org:b doc:under#parent@doc:both")
			d.write("doc:under#viewer@user:mal")
			d.write("-doc:both#org@org:a")
			for command, want := range map[string]string{
				list + inA + " --at " + shared:              "doc:under,view,user:b-boss",
				"access diff -o csv --from " + shared + inA: "doc:under,view,user:mal",
				changes + inA:                        "doc:under#viewer@user:mal",
				changes + inA + " --filter doc:both": "delete doc:both#org@org:a",
			} {
				if len(d.lines(command, want)) == 0 {
					t.Errorf("%s lacks %s", command, want)
				}
			}

			for _, command := range []string{list, diff, changes} {
				for flags, want := range map[string]string{
					" --within org:typo" + reviewedLinks:                   "org:typo has no relationships",
					" --within org:a --cascade doc#parent --owns org#team": "doc#",
					" --within org:b --cascade doc#org --owns org#team":    "--cascade doc#parent",
					" --within org:a --cascade doc#ogr":                    "ogr",
					" --cascade doc#org":                                   "--within",
				} {
					code, out, notes := d.run(command + flags)
					if code == 0 || out != "" || !strings.Contains(notes, want) {
						t.Errorf("%s%s: exit code %d, want a refusal with %q:\n%s%s", command, flags, code, want, out, notes)
					}
				}
				d.lines(command+" --within org:b --cascade doc#org --allow-remaining", ":")
			}
		})
	}
}

func TestTenantIsComparedAcrossANewRelation(t *testing.T) {
	d := newReviewedData(t, false)
	first := d.write("org:a#admin@user:boss")
	d.writeSchema(reviewedSchema + "\ndefinition report {\nrelation org: org\npermission view = org->admin\n}")
	d.write("report:q1#org@org:a")
	if got := d.lines("access diff -o csv --within org:a --cascade report#org --from "+first, "report:q1"); len(got) != 1 {
		t.Errorf("got %q, want the gain on the report", got)
	}
}

func TestReviewNamesEarlierModels(t *testing.T) {
	d := newReviewedData(t, true)
	earlier := d.writeModel(reviewedModel + "    define share: viewer\n")
	newest := d.writeModel(reviewedModel)
	_, _, notes := d.run("access list")
	if !strings.Contains(notes, earlier) || strings.Contains(notes, newest) {
		t.Errorf("got %q, want only the model %s", notes, earlier)
	}
}

// allTenants answers like a server that does not know the field within.
type allTenants struct {
	pembav1.UnimplementedAccessServiceServer
	pembav1.UnimplementedChangeServiceServer
}

func (allTenants) CompareAccess(_ *pembav1.CompareAccessRequest, stream pembav1.AccessService_CompareAccessServer) error {
	row := &pembav1.AccessDifference{Kind: pembav1.AccessDifference_KIND_LOST, Permission: "view"}
	return stream.Send(&pembav1.CompareAccessResponse{Differences: []*pembav1.AccessDifference{row}})
}

func (allTenants) ListChanges(context.Context, *pembav1.ListChangesRequest) (*pembav1.ListChangesResponse, error) {
	return &pembav1.ListChangesResponse{Changes: []*pembav1.RevisionChanges{{Revision: 7}}}, nil
}

func TestIgnoredTenantIsRefused(t *testing.T) {
	endpoint, stop := clitest.ListenAt(t, "127.0.0.1:0", func(g *grpc.Server) {
		pembav1.RegisterAccessServiceServer(g, allTenants{})
		pembav1.RegisterChangeServiceServer(g, allTenants{})
	})
	defer stop()
	for _, command := range []string{"access list", "relationship changes"} {
		code, out, notes := runReview(t.Context(), strings.Fields(command+" --within org:a --cascade doc#org --insecure --token key --endpoint "+endpoint))
		if code != cli.ExitRefused || out != "" || !strings.Contains(notes, "ignored --within") {
			t.Errorf("%s: exit code %d with %q and %q", command, code, out, notes)
		}
	}
}
