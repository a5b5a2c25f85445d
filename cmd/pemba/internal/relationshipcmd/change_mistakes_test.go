package relationshipcmd

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/cli"
)

func TestFirstPrintedUndoRevertsCommonMistakes(t *testing.T) {
	const revoked = "document:a#viewer@user:ana"
	for _, c := range []struct{ name, command, input string }{
		{"too wide a delete", "bulk-delete document#viewer --yes", ""},
		{"wrong user", "delete-object user:ana --yes", ""},
		{"wrong tenant", "delete-object tenant:t --cascade document#tenant --yes", ""},
		{"wrong import", "import FILE", newViewers},
		{"wrong import in batches", "import FILE --batch 1", newViewers},
		{"wrong scheduled file", deployViewers, newViewers},
	} {
		for _, runs := range []int{1, 2, 10} {
			if c.name == "wrong user" && runs > 1 { // she may have left meanwhile; see undo_leavers.txtar
				continue
			}
			t.Run(fmt.Sprint(c.name, "/", runs), func(t *testing.T) {
				s := startLossyServer(t)
				s.must("touch document:b#viewer@user:ana", "")
				before := s.stored()
				mistake := func() (firstOutput string) {
					firstOutput = s.must(c.command, c.input)
					for range runs - 1 {
						s.must(c.command, c.input)
					}
					return firstOutput
				}
				s.expectRevert(mistake(), before)

				output := mistake()
				s.must("delete "+revoked, "")
				s.undoDespiteConflicts(output)
				want := strings.Replace(before, revoked+"\n", "", 1)
				if got := s.stored(); got != want || want == before {
					t.Errorf("after a revocation, the undo leaves:\n%s\nwant:\n%s", got, want)
				}
			})
		}
	}
}

func TestUndoKeepsWhatIsNoRerun(t *testing.T) {
	const shorter = "document:a#viewer@user:cy\ndocument:b#viewer@user:cy\n"
	for _, c := range []struct {
		name, first, second, relationship string
		stored                            bool
	}{
		{"a corrected file", "import FILE --batch 1", "import FILE --batch 1", "document:a#viewer@user:cy", true},
		{"another filter", "bulk-delete document#viewer --yes", "bulk-delete document --yes", "document:a#viewer@user:ana", false},
		{"a narrower filter", "bulk-delete document --yes", "bulk-delete document:a --yes", "document:a#viewer@user:ana", false},
		{"a delete by name", "delete document:a#viewer@user:ana", "delete document:a#viewer@user:ana", "document:a#viewer@user:ana", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := startLossyServer(t)
			output := s.must(c.first, newViewers)
			s.must(c.second, shorter)
			s.undoDespiteConflicts(output)
			if got := s.stored(); strings.Contains(got, c.relationship) != c.stored {
				t.Errorf("the undo leaves:\n%s", got)
			}
		})
	}
}

func (s *lossyServer) undoDespiteConflicts(output string) {
	s.Helper()
	command := printedUndo.FindStringSubmatch(output)
	if command == nil {
		s.Fatalf("no undo was printed:\n%s", output)
	}
	if result, err := s.run(command[1]+" --whole --yes", ""); err != nil && cli.ExitCode(err) != cli.ExitConflict {
		s.Fatalf("%s: %v\n%s", command[1], err, result)
	}
}
