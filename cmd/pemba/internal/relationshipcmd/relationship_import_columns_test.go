package relationshipcmd

import (
	"bufio"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/cli"
)

const (
	spiceDBHeader = "namespace,object_id,relation,userset_namespace,userset_object_id,userset_relation," +
		"caveat_name,caveat_context,created_xid,deleted_xid,expiration\n"
	openFGAHeader = "store,object_type,object_id,relation,_user,user_type,ulid,inserted_at,condition_name,condition_context\n"
	tabbedRow     = "resource\trelation\tsubject\tcaveat\tcontext\ndoc:a\tviewer\tuser:bo\tsite\t"
	expiringRow   = "resource,relation,subject,expires\ndoc:a,viewer,user:bo,"
)

func readInput(text string) (all string, _ error) {
	in := bufio.NewReader(strings.NewReader(text + "\n"))
	cli.StartsValidation(in)
	s := &source{in: in, check: func(engine.Relationship) error { return nil }}
	for r, err := range s.relationships() {
		if err != nil {
			return "", err
		}
		all += r.String()
	}
	return all, nil
}

func TestImportLayouts(t *testing.T) {
	for want, inputs := range map[string][]string{
		"doc:a#viewer@user:bo": {
			"doc:a viewer user:bo",
			"doc:a\tviewer\tuser:bo\t",
			"// resource, relation, subject\ndoc:a#viewer@user:bo",
			"user relation object\nuser:bo  viewer doc:a",
			"User;Relation;Object;\nuser:bo;viewer;doc:a;\n;;;",
			"Resource Type\tresourceId\trelation\tsubject_type\tsubject_id\ndoc\ta\tviewer\tuser\tbo",
			spiceDBHeader + "doc,a,viewer,user,bo,...,NULL,null,7,9223372036854775807,\\N",
			`[{"user":"user:bo","relation":"viewer","object":"doc:a","condition":null}]`,
			expiringRow + "infinity",
			`{"id":1,"resource":"doc:a","relation":"viewer","subject":"user:bo"}`,
			"sep=;\r\nRESOURCE;RELATION;SUBJECT\r\n;;\r\ndoc:a;viewer;user:bo",
			"User access,,\nExported: 2026-01-31 12:00,,\n,,\n\nresource,relation,subject\ndoc:a,viewer,user:bo",
			"# all\nThe \"live\" rows\n// of today\nresource|relation|subject\ndoc:a|viewer|user:bo",
			strings.ToUpper(openFGAHeader) + "S,doc,a,viewer,user:bo,user,,,,",
			"resource\trelation\tsubject\tid\ndoc:a\tviewer\tuser:bo\t\"a\t{\"\"\n{b\"",
		},
		`doc:a#viewer@team:x#member[site:{"s":"a b"}]`: {
			`doc:a viewer team:x#member[site:{"s": "a b"}]`,
			"user_type,user_id,user_relation,relation,object_type,object_id,condition_name,condition_context\n" +
				`team,x,member,viewer,doc,a,site,"{""s"":""a b""}"`,
			openFGAHeader + `S,doc,a,viewer,team:x#member,userset,U,2026-01-01,site,\x0a0a0a017312051a03612062`,
			strings.ReplaceAll(openFGAHeader+`S,doc,a,viewer,team:x#member,userset,U,2026-01-01,site,\\x0a0a0a017312051a03612062`, ",", "\t"),
			spiceDBHeader + `doc,a,viewer,team,x,member,site,"{""s"": ""a b""}",7,9223372036854775807,`,
			"- user: team:x#member\n  relation: viewer\n  object: doc:a\n  condition:\n    name: site\n    context: {s: a b}",
		},
		`doc:a#viewer@user:bo[site:{"S":[{"s":"\"s\":"},{"s":2}],"s":1}]`: {
			`{"resource":"doc:a","relation":"viewer","subject":"user:bo","caveat":"site","context":{"s":1,"S":[{"s":"\"s\":"},{"s":2}]}}`,
			tabbedRow + `{"s": 1, "S": [{"s": "\"s\":"}, {"s": 2}]}` + "\r",
		},
		"doc:a#viewer@user:bo[site:{\"s\":\"o\u0308  \u00ad\u00a0\"}]": {
			"Title\n" + tabbedRow + "{\"s\": \"o\u0308  \u00ad\u00a0\"}",
		},
		"doc:a#viewer@user:bo[expiration:2099-03-04T00:00:00Z]": {
			"doc:a viewer user:bo[expiration:2099-03-04T00:00:00Z]",
			`{"resource":"doc:a","relation":"viewer","subject":"user:bo","expires_at":"2099-03-04 00:00:00+00"}`,
			expiringRow + "2099-03-03 19:00:00-05",
			expiringRow + "2099-03-04 05:30:00.0000000 +05:30",
			expiringRow + "2099-03-04 00:00:00 UTC",
			expiringRow + "2099-03-04 00:00:00.000 Z",
			expiringRow + "2099-03-04 00:00:00 +0000 UTC",
		},
	} {
		for _, input := range inputs {
			if got, err := readInput(input); got != want {
				t.Errorf("%s\ngot %q, %v; want %s", input, got, err, want)
			}
		}
	}
}

func TestImportRefusesAmbiguity(t *testing.T) {
	const tuple = `{"user":"user:bo","relation":"viewer","object":"doc:a"`
	for _, c := range []struct{ input, want string }{
		{"doc:a,viewer,team:x#member", expectedHeader},
		{"doc:a, viewer, user:bo", expectedHeader},
		{"who,role,what", expectedHeader},
		{"doc:b,banned,user:bo,\n" + expiringRow, `line 1: "doc:b,banned,user:bo," may be a relationship`},
		{"doc,b,banned,team,x\n" + spiceDBHeader, "may be a relationship"},
		{"Title\ndoc:b#banned@user:bo\n" + expiringRow, `line 2: "doc:b#banned@user:bo" may be a relationship`},
		{"Title\n" + expiringRow + "\nTotal", "line 4: the header has 4 columns"},
		{"object,relation,user\n\"doc:a,viewer,user:bo\ndoc:b,viewer,user:bo", "line 2: a quote is not closed"},
		{"object_id,relation,user_id", expectedHeader},
		{"doc:a viewer user:bo 2099-03-04T00:00:00Z", expectedHeader},
		{"object,relation,user,deleted_at", `unknown field "deleted_at"`},
		{"object,relation,user,timestamp", `unknown field "timestamp"`},
		{"object,relation,user,subject", `"subject" repeats "user"`},
		{"object,relation,user,user_id", "specify the subject"},
		{"object,relation,user,\ndoc:a,viewer,user:bo,site", "line 2: column 4 has a value"},
		{"object,relation,user,expires\ndoc:a,viewer,user:bo", "this row has 3"},
		{"object,relation,user_type,user_id\ndoc:a,viewer,team,x#member", "contains '#'"},
		{expiringRow + "2099-03-04 00:00:00", "with its zone"},
		{spiceDBHeader + "doc,a,viewer,user,bo,...,,,7,8,", "the row is deleted"},
		{openFGAHeader + "S,doc,a,viewer,user:bo,user,,,,\nT,doc,b,viewer,user:bo,user,,,,", "rows of one store"},
		{openFGAHeader + `S,doc,a,viewer,user:bo,user,,,site,\x1001`, "not a JSON object"},
		{openFGAHeader + `S,doc,a,viewer,user:bo,user,,,site,\x0a0e0a016e120911000000000000b043`, "may have been rounded"},
		{tuple + `,"condition":{"name":"site","values":{}}}`, `unknown field "condition_values"`},
		{tuple + `,"condition":{"context":{"s":1}}}`, `needs a "caveat"`},
		{"[" + tuple + "}," + tuple + `,"deleted":true}]`, "line 1, item 2: unknown field"},
		{"{\n\"tuples\": []\n}", expectedObject},
		{tabbedRow + `{"path": "a\\b"}`, "line 2: the context has"},
		{"resource\trelation\tsubject\tid\ndoc:a\tviewer\tuser:bo\t\"1\ndoc:a\tbanned\tuser:bo\t2", "line 2: a quote is not closed"},
		{"object,relation,user_type,user_id\ndoc:a,viewer,user,\\N", "user_id is \\N, which is how MySQL"},
		{"doc:a b#viewer@user:bo", "contains ' '"},
	} {
		if got, err := readInput(c.input); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s\ngot %q, %v; want the error %s", c.input, got, err, c.want)
		}
	}
}

func TestImportRefusesRepeatedKeys(t *testing.T) {
	const (
		exported = `{"resource":"doc:a","relation":"viewer","subject":"user:bo"`
		tuple    = `{"user":"user:bo","relation":"viewer","object":"doc:a"`
		item     = "- resource: doc:a\n  relation: viewer\n  subject: user:bo\n"
	)
	for input, want := range map[string]string{
		"[" + exported + ",\n" + exported[1:] + `,"relation":"banned"}]`:    `line 1: the key "resource" is repeated`,
		exported + `,"Subject":"user:cy"}`:                                  `"Subject" is repeated`,
		exported + `,"subj\u0065ct":"user:cy"}`:                             `"subject" is repeated`,
		exported + `,"expires":"2099-03-04T00:00:00Z","expires":null}`:      `"expires" is repeated`,
		exported + `,"expires_at":"2099-03-04T00:00:00Z","expiresAt":null}`: `repeats "expiresAt"`,
		exported + `,"caveat":"c","context":{"a":[{"id":1,"id":2}]}}`:       `"id" is repeated`,
		exported + `,"caveat":"c","context":"{\"a\":1,\"a\":2}"}`:           `"a" is repeated`,
		exported + "}],[" + exported + "}":                                  "more than one JSON value",
		tuple + `,"user":"user:cy"}`:                                        `"user" is repeated`,
		tuple + `,"condition":{"name":"a","name":"b"}}`:                     `"name" is repeated`,
		tuple + `,"condition":{"name":"a"},"condition":null}`:               `"condition" is repeated`,
		item + "  Relation: banned":                                         "is repeated",
		item + "  caveat: c\n  context: {a: 1, a: 2}":                       `duplicate key "a"`,
		`doc:a#viewer@user:bo[c:{"a":1,"a":2}]`:                             `"a" is repeated`,
		`doc:a viewer user:bo[c:{"a":1,"a":2}]`:                             `"a" is repeated`,
		tabbedRow + `{"a":1,"a":2}`:                                         `line 2: the key "a" is repeated`,
		"resource,relation,subject,Relation":                                `"Relation" repeats`,
	} {
		if got, err := readInput(input); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s\ngot %q, %v; want the error %s", input, got, err, want)
		}
	}
}

func TestImportRefusesRepeatedKeysInValidationFiles(t *testing.T) {
	const line = `document:a#viewer@user:bo[c:{"a":1,"a":2}]`
	s := startLossyServer(t)
	included := filepath.Join(t.TempDir(), "included.txt")
	if err := os.WriteFile(included, []byte(line), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, input := range []string{"relationships: |\n  " + line, "relationshipsFile: " + included} {
		if _, err := s.run("import FILE", input+"\n"); err == nil || !strings.Contains(err.Error(), `"a" is repeated`) {
			t.Errorf("%s: %v", input, err)
		}
	}
}

func TestImportRefusesFaultyExports(t *testing.T) {
	const (
		columns = "namespace,object_id,relation,userset_namespace,userset_object_id"
		row     = "\ndocument,a,viewer,user,"
	)
	s := startLossyServer(t)
	for input, want := range map[string]string{
		"object,relation,user_type,user_id\ndocument:a,viewer,user,NULL\ndocument:b,viewer,user,NULL": "line 2: user_id is NULL",
		columns + row + "bo" + row + "cy":                            "SpiceDB's table without deleted_xid",
		columns + ",deleted_xid" + row + "bo," + liveTransaction:     "",
		columns + ",timestamp" + row + "bo,2026-01-01":               "",
		"sep=,\n" + columns + ",timestamp" + row + "bo,2026-01-01":   "",
		"Viewers\n" + columns + ",timestamp" + row + "bo,2026-01-01": `warning: the text above the header in line 2 is skipped as a title: "Viewers"`,
		"document:a#viewer@user:NULL":                                "",
	} {
		for _, command := range []string{"import FILE -o json", "import - --dry-run", deployViewers} {
			if want != "" && !strings.HasPrefix(want, "warning:") {
				before := s.stored()
				_, err := s.run(command, input+"\n")
				if cli.ExitCode(err) != cli.ExitRefused || !strings.Contains(err.Error(), want) || s.stored() != before {
					t.Errorf("%s of %s: %v", command, input, err)
				}
				command += " --as-is"
			}
			output := s.must(command, input+"\n")
			if strings.Count(output, "warning:") != min(len(want), 1) || !strings.Contains(output, want) {
				t.Errorf("%s of %s:\n%s", command, input, output)
			}
		}
	}
}

func TestImportReportsNoEffect(t *testing.T) {
	s := startLossyServer(t)
	s.must("touch -", "document:a viewer user:cy\n")
	for i, c := range []struct {
		user     string
		noEffect bool
	}{{"cy", true}, {"di", false}, {"di", true}} {
		output := s.must("import FILE -o json", "document:a viewer user:"+c.user)
		if strings.Contains(output, "changed nothing") != c.noEffect || strings.Contains(output, `"no_effect": true`) != c.noEffect {
			t.Errorf("import %d:\n%s", i, output)
		}
	}
}
