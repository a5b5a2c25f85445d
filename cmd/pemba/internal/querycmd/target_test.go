package querycmd

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/cli/nodeserver"
	"github.com/pemba-authz/pemba/internal/format/fgafile"
	"github.com/pemba-authz/pemba/internal/testenv/clitest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

const twinSchema = `definition user {}
caveat early(hour int) { hour < 12 }
definition team {
	relation member: user | team#member
}
definition doc {
	relation parent: doc
	relation reader: user | user:* | user with early | team#member
	relation banned: user | user with early
	permission view = (reader + parent->view) - banned
}`

const twinModel = `model
  schema 1.1
type user
type team
  relations
    define member: [user, team#member]
type doc
  relations
    define parent: [doc]
    define reader: [user, user:*, user with early, team#member]
    define banned: [user, user with early]
    define view: (reader or view from parent) but not banned
condition early(hour: int) {
  hour < 12
}`

const twinStore = "01HZX3V5B7N9Q2R4T6W8Y0ACDE"

// manyDocs exceeds the 1,000 results at which OpenFGA cuts a list.
const manyDocs = 1200

// twins is a data directory with the same data in the main schema and in the store "docs".
type twins struct {
	*testing.T
	dir        string
	before     string // the revision before user:late became a reader of doc:root
	firstModel string
}

func (w *twins) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func newTwins(t *testing.T) *twins {
	n, dir := clitest.StartNode(t, clitest.QuietApp(), twinSchema)
	w := &twins{T: t, dir: dir}
	w.firstModel = w.importModel(n, twinModel)
	cl := cli.NewClient(n.Conn)
	w.write(cl, "team:eng#member@user:ana", "doc:root#reader@team:eng#member", "doc:plan#parent@doc:root", "doc:plan#reader@user:bo[early]",
		"doc:wiki#reader@user:*", "doc:wiki#banned@user:cy", "doc:wiki#banned@user:di[early]", "doc:wiki#banned@user:many")
	for i := 0; i < manyDocs; i += 100 {
		var batch []string
		for k := range 100 {
			batch = append(batch, fmt.Sprintf("doc:n%04d#reader@user:many", i+k))
		}
		w.write(cl, batch...)
	}
	w.before = fmt.Sprint(n.Replica.Head())
	w.write(cl, "doc:root#reader@user:late")
	w.must(n.Stop())
	return w
}

// importModel returns the id of the model.
func (w *twins) importModel(n *cli.Node, model string) string {
	name := filepath.Join(w.TempDir(), "docs.fga.yaml")
	w.must(os.WriteFile(name, []byte("name: docs\nmodel: |\n"+cli.Indent(model, "  ")+"\n"), 0o600))
	file, err := fgafile.ReadStore(name)
	w.must(err)
	_, err = StoreImport(n, twinStore).File(w.Context(), file)
	w.must(err)
	described, err := cli.NewClient(n.Conn).Stores.DescribeStore(w.Context(), &pembav1.DescribeStoreRequest{StoreId: twinStore})
	w.must(err)
	return described.GetModelId()
}

func (w *twins) write(cl *cli.Client, texts ...string) {
	relationships := &v1.WriteRelationshipsRequest{}
	tuples := &fga.WriteRequestWrites{}
	for _, text := range texts {
		r, err := engine.ParseRelationship(text)
		w.must(err)
		wire, err := cli.WireRelationship(r)
		w.must(err)
		relationships.Updates = append(relationships.Updates, &v1.RelationshipUpdate{Operation: v1.RelationshipUpdate_OPERATION_TOUCH, Relationship: wire})
		key := &fga.TupleKey{Object: r.Resource.String(), Relation: r.Relation, User: r.Subject.String()}
		if r.Trait != nil {
			key.Condition = &fga.RelationshipCondition{Name: r.Trait.Caveat}
		}
		tuples.TupleKeys = append(tuples.TupleKeys, key)
	}
	_, err := cl.Permissions.WriteRelationships(w.Context(), relationships)
	w.must(err)
	_, err = cl.OpenFGA.Write(w.Context(), &fga.WriteRequest{StoreId: twinStore, Writes: tuples})
	w.must(err)
}

func runQuestion(ctx context.Context, line string, more ...string) (stdout, stderr string, code int) {
	var out, notes strings.Builder
	a := &cli.App{Stdin: io.MultiReader(), Stdout: &out, Stderr: &notes, NewNodeServer: nodeserver.New}
	root := cli.Group("pemba", "", "", CheckCommand(a), LookupResourcesCommand(a), LookupSubjectsCommand(a), ExpandCommand(a), PermissionCommands(a))
	a.SetRoot(root)
	root.SetArgs(append(strings.Fields(line), more...))
	code = a.Report(root.ExecuteContext(ctx))
	return out.String(), notes.String(), code
}

func (w *twins) run(line string) (stdout, stderr string, code int) {
	return runQuestion(w.Context(), line, "--data-dir", w.dir, "--cache-size", "16MiB")
}

// expect requires an exit code, and a pattern in the output or, after a failure, in the error.
func (w *twins) expect(line string, wantCode int, pattern string) (stdout string) {
	w.Helper()
	stdout, stderr, code := w.run(line)
	text := stdout
	if code != cli.ExitOK && code != cli.ExitNegative {
		text = stderr
	}
	if code != wantCode || !regexp.MustCompile(pattern).MatchString(text) {
		w.Errorf("%s: exit code %d, want %d and %q in:\n%.2000s%s", line, code, wantCode, pattern, stdout, stderr)
	}
	return stdout
}

func TestQuestionsOnBothKindsOfData(t *testing.T) {
	w := newTwins(t)
	for _, c := range []struct {
		line    string
		code    int
		pattern string
	}{
		{"check doc:plan view user:ana", 0, `^allow\n$`},
		{"check doc:plan#view@user:ana -o json", 0, `"revision": "\d+"`},
		{"check doc:plan view team:eng#member", 0, `^allow`},
		{"check doc:plan view user:cy", 3, `^deny\n$`},
		{"check doc:plan view user:cy --exit-status=false", 0, `^deny`},
		{"permission check doc:plan view user:cy", 0, `^deny`},
		{"check doc:plan view user:bo", 3, `^conditional.*hour`},
		{`check doc:plan view user:bo --caveat-context {"hour":9}`, 0, `^allow`},
		{`check doc:plan view user:bo --caveat-context {"hour":"x"}`, 4, `hour`},
		{"check doc:plan view user:cy --contextual team:eng#member@user:cy", 0, `^allow`},
		{"check doc:plan view user:cy --contextual doc:plan#reader@user:cy[early]", 3, `^conditional`},
		{`check doc:plan view user:cy --contextual doc:plan#reader@user:cy[early:{"hour":9}]`, 0, `^allow`},
		{"check doc:plan view user:cy --contextual doc:plan#reader@user:cy[expiration:2099-01-01T00:00:00Z]x", 2, `--contextual`},
		{"check doc:plan view user:cy --contextual doc:plan#parent@user:cy", 4, `parent`},
		{"check doc:plan view user:late", 0, `^allow`},
		{"check doc:plan view user:late --at BEFORE", 3, `^deny`},
		{"check doc:plan veiw user:ana", 4, `did you mean .view`},
		{"check doc:plan view ana", 2, `ana`},
		{"check doc:plan#view@user:bo[early]", 2, `omit the brackets`},
		{"check doc:plan view user:ana --explain", 0, `(?s)^allow.*team:eng#member@user:ana.*Written:`},
		{"check doc:plan view user:cy --explain", 3, `(?s)^deny.*create doc:plan#reader@user:cy`},
		{"check doc:plan view user:cy --explain --contextual team:eng#member@user:cy", 0, `^allow`},
		{`check doc:plan view user:bo --explain --caveat-context {"hour":9}`, 0, `^allow`},
		{"check doc:plan view user:late --explain --at BEFORE", 3, `^deny`},

		{"lookup-resources doc view user:ana", 0, `^doc:plan\ndoc:root\ndoc:wiki\n$`},
		{"lookup-resources doc view team:eng#member", 0, `^doc:plan\ndoc:root\n$`},
		{"lookup-resources doc view user:bo", 0, `^doc:plan \(conditional: needs hour\)\ndoc:wiki\n$`},
		{`lookup-resources doc view user:bo --caveat-context {"hour":20} -o csv`, 0, `missing\r?\nwiki,doc:wiki,allow,\r?\n$`},
		{"lookup-resources doc view user:cy", 0, `^$`},
		{"lookup-resources doc view user:cy --contextual team:eng#member@user:cy", 0, `^doc:plan\ndoc:root\n$`},
		{"lookup-resources doc view user:ana --where parent@doc:root", 0, `^doc:plan\n$`},
		{"lookup-resources doc view user:ana --where parnet@doc:root", 4, `parnet`},
		{"lookup-resources doc view user:ana --where doc:root", 2, `RELATION@SUBJECT`},
		{"lookup-resources doc view user:ana --prefix ro", 0, `^doc:root\n$`},
		{"lookup-resources doc view user:late --at BEFORE", 0, `^doc:wiki\n$`},
		{"lookup-resources doc view user:many", 0, fmt.Sprintf(`(?s)^doc:n0000\n.*doc:n%04d\n$`, manyDocs-1)},
		{"lookup-resources dok view user:ana", 4, `dok`},

		{"lookup-subjects doc:plan view user", 0, `^user:ana\nuser:bo \(conditional: needs hour\)\nuser:late\n$`},
		{"lookup-subjects doc:plan view team#member", 0, `^team:eng#member\n$`},
		{"lookup-subjects doc:wiki view user", 0, `^user:\* except user:cy, user:di \(conditional: needs hour\), user:many\n$`},
		{`lookup-subjects doc:wiki view user --caveat-context {"hour":20} -o json`, 0, `"user:cy","result":"deny"},{"id":"many"`},
		{"lookup-subjects doc:wiki view user --prefix c", 0, `^user:\* except user:cy`},
		{"lookup-subjects doc:root view user --at BEFORE --contextual team:eng#member@user:cy", 0, `^user:ana\nuser:cy\n$`},
		{"lookup-subjects doc:plan view usr", 4, `usr`},

		{"expand doc:plan view", 0, `(?s)user:bo\[early].*via doc:plan#parent@doc:root.*user:late`},
		{"expand view doc:plan --recursive", 0, `user:ana`},
		{"expand doc:plan view --recursive -o json", 0, `"via": "doc:root#reader@team:eng#member"`},
		{"expand doc:root reader --at BEFORE -o csv", 0, `subject\r?\ndoc:root#reader,team:eng#member\r?\n$`},
		{"expand doc:plan veiw", 4, `did you mean .view`},
		{"expand plan view", 2, `plan`},
	} {
		line := strings.Replace(c.line, "BEFORE", w.before, 1)
		main := w.expect(line, c.code, c.pattern)
		store := w.expect(line+" --store docs", c.code, c.pattern)
		// An explanation quotes the schema or the model, and a restart adds a revision.
		if main != store && !strings.Contains(line, "--explain") && !strings.Contains(main, `"revision"`) {
			t.Errorf("%s prints\n%s\nbut for a store\n%s", line, main, store)
		}
	}
	for _, flag := range []string{"", " --store docs"} {
		line := "lookup-resources doc view user:ana" + flag
		first, note, _ := w.run(line + " --limit 2")
		_, cursor, found := strings.Cut(note, "--cursor")
		if first != "doc:plan\ndoc:root\n" || !found {
			t.Fatalf("%s: the first page is %q, with %q", line, first, note)
		}
		w.expect(line+" --cursor"+cursor, 0, `^doc:wiki\n$`)
	}
}

func TestQuestionsThatOnlyAStoreHas(t *testing.T) {
	w := newTwins(t)
	w.expect("check doc:wiki view user:* --store docs", 0, `^allow`)
	w.expect("check doc:plan view user:* --store docs", 3, `^deny`)
	w.expect("check doc:a@b.pdf#view@user:jo@example.com --contextual doc:a@b.pdf#reader@user:jo@example.com --store docs", 0, `^allow`)
	w.expect("lookup-subjects doc:root view user --prefix jo@ --contextual team:eng#member@user:jo@example.com --store docs", 0, `^user:jo@example.com\n$`)
	w.expect("check doc:plan view user:ana --store wiki", 4, `there is no store "wiki"`)
	w.expect("check doc:plan view user:ana --model-id "+w.firstModel, 2, `needs --store`)

	w.must(clitest.QuietApp().WithNode(t.Context(), w.dir, false, func(n *cli.Node) error {
		w.importModel(n, strings.Replace(twinModel, "user:*, user with early, team#member", "team#member", 1))
		return nil
	}))
	for _, line := range []string{"expand doc:plan reader", "lookup-subjects doc:plan reader user"} {
		if got := w.expect(line+" --store docs", 0, ""); strings.Contains(got, "user:bo") {
			t.Errorf("%s shows a tuple that the model ignores:\n%s", line, got)
		}
		w.expect(line+" --store docs --model-id "+w.firstModel, 0, "user:bo")
	}
	w.expect("check doc:wiki view user:ana --store docs", 3, `^deny`)
	w.expect("check doc:wiki view user:ana --store docs --model-id "+w.firstModel, 0, `^allow`)
}

// earlierQueries answers as a release that does not know contextual tuples in queries.
type earlierQueries struct {
	pembav1.UnimplementedStoreQueryServiceServer
}

func (earlierQueries) Evaluate(context.Context, *pembav1.EvaluateRequest) (*pembav1.EvaluateResponse, error) {
	return &pembav1.EvaluateResponse{Results: []*v1.CheckBulkPermissionsPair{{}}}, nil
}

func (earlierQueries) Search(*pembav1.SearchRequest, grpc.ServerStreamingServer[pembav1.SearchResponse]) error {
	return nil
}

func TestQuestionsRefuseAnEarlierServer(t *testing.T) {
	endpoint, _ := clitest.ListenAt(t, "127.0.0.1:0", func(g *grpc.Server) { pembav1.RegisterStoreQueryServiceServer(g, earlierQueries{}) })
	for _, line := range []string{"check doc:a view user:ana", "lookup-resources doc view user:ana"} {
		_, stderr, code := runQuestion(t.Context(), line, "--store", twinStore, "--endpoint", endpoint, "--insecure")
		if code != cli.ExitRefused || !strings.Contains(stderr, "too old") {
			t.Errorf("%s: exit code %d: %s", line, code, stderr)
		}
	}
}
