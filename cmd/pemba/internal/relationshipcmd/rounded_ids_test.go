package relationshipcmd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/protocol/objectid"
)

const roundedRefusal = "a spreadsheet has rounded"

func TestRoundedIDsInTupleFiles(t *testing.T) {
	for id, rounded := range map[string]bool{
		"1.04858E+17": true, "1,04858E+17": true, "1E+17": true, "1.04858E+017": true, "1.04857600123e+17": true,
		"1.04858E17": true, "-1.00123E+12": true, "google-oauth2|1.04858E+20": true,
		"104857600123456789": false, "1e17345": false, "v1.2e10": false, "ab/1E+17": false, "ana+17@example.com": false,
	} {
		for name, text := range map[string]string{
			"user.csv":     "user_type;user_id;relation;object_type;object_id\nuser;ID;member;team;a",
			"userset.yaml": `- {user: "team:ID#member", relation: member, object: "team:a"}`,
			"object.jsonl": `{"user": "user:a", "relation": "member", "object": "team:ID"}`,
		} {
			path := filepath.Join(t.TempDir(), name)
			if err := os.WriteFile(path, []byte(strings.Replace(text, "ID", id, 1)), 0o600); err != nil {
				t.Fatal(err)
			}
			r := &replacement{changeRun: &changeRun{app: &cli.App{}}}
			err := r.readTupleFile(t.Context(), path)
			if err == nil {
				r.input.close()
			}
			if (err != nil) != rounded || (rounded && !strings.Contains(err.Error(), roundedRefusal)) {
				t.Errorf("%s in %s: %v", id, name, err)
			}
		}
	}
}

func TestRoundedIDsAreNotImported(t *testing.T) {
	s := startLossyServer(t)
	before := s.stored()
	for _, input := range []string{
		"document:a#viewer@user:1E+17",
		"relationships: |\n  document:a#viewer@user:1E+17",
		"document:a#viewer@user:" + objectid.ID.Encode("1.04858E+17"),
		"resource_type,resource_id,relation,subject_type,subject_id\ndocument,2E+11,viewer,user,ana",
	} {
		for _, command := range []string{deployViewers, "import FILE"} {
			output, err := s.run(command, input+"\n")
			if err == nil || !strings.Contains(output+err.Error(), roundedRefusal) || s.stored() != before {
				t.Errorf("%s of %s: %v\n%s", command, input, err, output)
			}
		}
	}
	output := s.must("import FILE --as-is", "document:a#viewer@user:1E+17\n")
	if !strings.Contains(output, "warning: line 1: ") || !strings.Contains(output, roundedRefusal) {
		t.Errorf("no warning: %s", output)
	}
}

func TestRoundedIDsGetNoEncoding(t *testing.T) {
	const header = "resource_type,resource_id,relation,subject_type,subject_id\n"
	for _, id := range []string{"1.29403047242784E+018", "1.04858E+17", "1,04858E+17", "1.04858e+17"} {
		for _, input := range []string{
			"doc:a#viewer@user:ID",
			"doc:ID#viewer@user:a",
			"doc:a viewer user:ID",
			header + "doc,a,viewer,user,ID",
			header + `doc,"ID",viewer,user,a`,
			"resource;relation;subject\ndoc:a;viewer;team:ID#member",
			`{"resource":"doc:a","relation":"viewer","subject":"user:ID"}`,
			"- resource: doc:a\n  relation: viewer\n  subject_type: user\n  subject_id: ID",
		} {
			_, err := readInput(strings.Replace(input, "ID", id, 1))
			if err == nil {
				t.Fatalf("%s is accepted in %s", id, input)
			}
			for _, message := range []string{cli.Message(err), cli.Message(objectid.WithHint(err))} {
				if strings.Count(message, roundedRefusal) != 1 || strings.Contains(message, "encode") || strings.Contains(message, "=_") {
					t.Errorf("%s in %s: %s", id, input, message)
				}
			}
		}
	}
}
