package datacmd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/namecode"
)

const roundedRefusal = "a spreadsheet has rounded"

func TestRoundedIDsInTupleFiles(t *testing.T) {
	for id, rounded := range map[string]bool{
		"1.04858E+17": true, "1,04858E+17": true, "1E+17": true, "1.04858E+017": true, "1.04857600123e+17": true,
		"-1.00123E+12": true, "google-oauth2|1.04858E+20": true,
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
			_, err := readDesiredTuples(path)
			if (err != nil) != rounded || (rounded && !strings.Contains(err.Error(), roundedRefusal)) {
				t.Errorf("%s in %s: %v", id, name, err)
			}
		}
	}
}

func TestRoundedIDsReplaceNoRelationships(t *testing.T) {
	s := startLossyServer(t)
	before := s.stored()
	for _, input := range []string{
		"document:a#viewer@user:1E+17",
		"document:a#viewer@user:" + namecode.ID.Encode("1.04858E+17"),
		"resource_type,resource_id,relation,subject_type,subject_id\ndocument,2E+11,viewer,user,ana",
	} {
		output, err := s.run(deployViewers, input+"\n")
		if err == nil || !strings.Contains(output+err.Error(), roundedRefusal) || s.stored() != before {
			t.Errorf("%s: %v\n%s", input, err, output)
		}
	}
	s.must("import FILE", "document:a#viewer@user:1E+17\n") // it deletes nothing
}
