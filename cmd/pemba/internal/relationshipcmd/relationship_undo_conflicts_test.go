package relationshipcmd

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/cli"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// conflict runs the undo that a command has printed, and returns the error, which has the next command.
func (s *lossyServer) conflict(mistake string, maxLines int) string {
	s.Helper()
	output, err := s.run(printedUndo.FindStringSubmatch(mistake)[1]+" --yes", "")
	if cli.ExitCode(err) != cli.ExitConflict {
		s.Fatalf("want a conflict, got %v\n%s", err, output)
	}
	output += err.Error()
	s.Log(output)
	if strings.Count(output, "\n") >= maxLines {
		s.Errorf("the output has more than %d lines", maxLines)
	}
	return err.Error()
}

func (s *lossyServer) expectNoCommand(advice string) {
	s.Helper()
	if printedUndo.MatchString(advice) || (!strings.Contains(advice, "offboarding") && !strings.Contains(advice, "--filter")) {
		s.Errorf("want a reason, and no command: %s", advice)
	}
}

// expectKept requires that the advice describes the deletion of a subject, and suggests nothing.
func (s *lossyServer) expectKept(advice, subject string) {
	s.Helper()
	described := regexp.MustCompile(`revision \d+.* deleted the relationships of ` + subject + `\n.*add its revision to the selection.*$`)
	if !described.MatchString(advice) || printedUndo.MatchString(advice) || strings.Contains(advice, "--ineffective") {
		s.Errorf("want the deletion of %s, and no command: %s", subject, advice)
	}
}

func TestNextUndoKeepsDeletedSubject(t *testing.T) {
	for offboarding, subject := range map[string]string{
		"delete-object user:bo":                            "user:bo",
		"bulk-delete @user:bo":                             "user:bo",
		"bulk-delete document#viewer@user:bo":              "user:bo",
		"import FILE --replace @user:bo --allow-empty":     "user:bo",
		"delete-object tenant:t --cascade document#tenant": "tenant:t( and others)?",
	} {
		for _, laterRuns := range []int{0, 1, maxAddedRevisions + 2} {
			t.Run(fmt.Sprint(offboarding, laterRuns), func(t *testing.T) {
				s := startLossyServer(t)
				mistake := s.must("bulk-delete document:a#viewer@user:bo --yes", "")
				s.must(offboarding+" --yes", "")
				for range laterRuns {
					s.must("delete document:a viewer user:bo", "")
				}
				s.expectKept(s.conflict(mistake, 15), subject)
			})
		}
	}
}

func TestNextUndoAddsNothingBesideDeletedSubject(t *testing.T) {
	s := startLossyServer(t)
	mistake := s.must("bulk-delete document viewer --yes", "")
	s.must("delete-object user:bo --yes", "")
	s.must("delete document:a viewer user:ana", "")
	s.expectKept(s.conflict(mistake, 15), "user:bo")
}

func TestNextUndoKeepsDeletedSubjectInRange(t *testing.T) {
	s := startLossyServer(t)
	s.must("bulk-delete document viewer --yes", "")
	first := s.node.Replica.Head()
	s.must("delete-object user:bo --yes", "")
	s.must("bulk-delete document:a viewer --yes", "")
	_, err := s.run(fmt.Sprintf("undo %d..%d --yes", first, s.node.Replica.Head()), "")
	if cli.ExitCode(err) != cli.ExitConflict {
		t.Fatalf("want a conflict, got %v", err)
	}
	s.expectKept(err.Error(), "user:bo")
}

func TestNextUndoKeepsConflictingLeavers(t *testing.T) {
	const grants = "document:a#viewer@user:eve document:z#reader@user:eve document:a#viewer@user:fay"
	for _, offboarding := range []string{"delete-object user:eve --yes", "delete " + grants} {
		s := startLossyServer(t)
		s.must("touch "+grants, "")
		mistake := s.must("bulk-delete document viewer --yes", "")
		s.must(offboarding, "")
		s.expectNoCommand(s.conflict(mistake, 15))
	}
}

func TestNextUndoKeepsPossibleBan(t *testing.T) {
	s := startLossyServer(t)
	mistake := s.must("bulk-delete document viewer --yes", "")
	s.must("import FILE --replace document --yes", "document:a#tenant@tenant:t\ndocument:z#reader@user:ana\n")
	s.expectNoCommand(s.conflict(mistake, 15))
}

func TestNextUndoCoversRepeatedReplacement(t *testing.T) {
	const wrongList = "document:a#viewer@user:new\n"
	s := startLossyServer(t)
	before := s.stored()
	mistake := s.must(deployViewers, wrongList)
	for range 3 {
		s.must("bulk-delete document viewer --yes", "")
		s.must(deployViewers, wrongList)
	}
	s.expectRevert(s.conflict(mistake, 15), before)
}

func TestNextUndoKeepsLeaverOfMixedWrite(t *testing.T) {
	const grants = "document:a#reader@document:team#viewer document:z#reader@user:eve"
	s := startLossyServer(t)
	s.must("touch "+grants, "")
	mistake := s.must("delete-object document:team --yes", "")
	s.must("delete "+grants, "")
	s.expectNoCommand(s.conflict(mistake, 15))
}

func TestNextUndoKeepsUnrelatedLeaver(t *testing.T) {
	s := startLossyServer(t)
	s.must("touch document:a#reader@document:team#viewer", "")
	want := s.stored()
	s.must("touch document:a#reader@user:eve document:z#reader@user:eve", "")
	mistake := s.must("delete-object document:team --yes", "")
	s.must("delete-object document:a --yes", "")
	s.must("delete-object user:eve --yes", "")
	next := s.conflict(mistake, 15)
	s.expectNoCommand(next)
	listed := regexp.MustCompile(`revision (\d+)`).FindAllStringSubmatch(next, -1)
	if len(listed) != 1 {
		t.Fatalf("want only the delete of the document listed: %s", next)
	}
	both := strings.Replace(mistake, " --whole", ","+listed[0][1]+" --whole", 1)
	s.expectNoCommand(s.conflict(both, 20))
	if got := s.stored(); got != want {
		t.Errorf("want all but Eve's relationships, got:\n%.500s", got)
	}
}

func TestNextUndoCoversEveryRunOfJob(t *testing.T) {
	jobs := map[string]string{
		"replace": deployViewers,
		"filter":  "bulk-delete document viewer --yes",
		"name":    "delete document:a viewer user:ana",
	}
	for name, job := range jobs {
		for _, runs := range []int{1, 10, maxAddedRevisions + 2} {
			t.Run(fmt.Sprint(name, runs), func(t *testing.T) {
				s := startLossyServer(t)
				if runs == 10 {
					s.must("import FILE", manyViewers()) // more than the server lists
				}
				before := s.stored()
				mistake := s.must("bulk-delete document:a --yes", "")
				for i := range runs {
					s.must(job, fmt.Sprintf("document:a#viewer@user:new%d\n", i/2))
				}
				next := s.conflict(mistake, 15)
				if name == "replace" { // only this job writes other relationships
					s.expectNoCommand(next)
					return
				}
				s.expectRevert(next, before)
			})
		}
	}
}

func TestConflictsOfManyRevisionsAreShort(t *testing.T) {
	s := startLossyServer(t)
	s.must("import FILE", manyViewers())
	before := s.stored()
	mistake := s.must("bulk-delete document:a --yes", "")
	for i := range 20 {
		s.must(fmt.Sprint("delete document:a viewer user:u", i), "")
	}
	s.expectRevert(s.conflict(mistake, 20), before)
}

func TestNextUndoNamesHiddenRevocation(t *testing.T) {
	s := startLossyServer(t)
	mistake := s.must("bulk-delete document:a --yes", "")
	s.must("delete document:a viewer user:bo", "")
	s.must("bulk-delete document viewer --yes", "")
	if next := s.conflict(mistake, 15); !strings.Contains(next, "for 1 relationship: document:a#viewer@user:bo") {
		t.Error("the revocation is not among the overridden revisions")
	}
}

func TestNextUndoDoesNotHideOtherRevocations(t *testing.T) {
	const (
		deletes = "delete document:a viewer user:ana"
		grants  = "touch document:a viewer user:new"
	)
	for _, c := range []struct{ name, job, revocation string }{
		{"deletes and a departure", deletes, "delete document:z viewer user:eve"},
		{"deletes and a new relationship, which may be a ban", deletes, "touch document:z reader user:eve"},
		{"grants and a departure", grants, "delete document:z viewer user:eve"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := startLossyServer(t)
			s.must("touch document:z viewer user:eve", "")
			mistake := s.must("delete-object user:ana --yes", "")
			if c.job == grants {
				mistake = s.must("import FILE", "document:a#viewer@user:new\n")
			}
			s.must(c.revocation, "")
			for range maxAddedRevisions + 2 {
				s.must(c.job, "")
			}
			s.expectNoCommand(s.conflict(mistake, 15))
		})
	}
}

func TestUnsafePlanIsNotSuggested(t *testing.T) {
	wider := &widerUndo{original: &pembav1.UndoSummary{Conflicted: 5}, summary: &pembav1.UndoSummary{Deleted: 4, Conflicted: 1}}
	if !wider.improves() {
		t.Error("a plan with fewer conflicts is not suggested")
	}
	wider.summary.Unsafe = &pembav1.UnsafeUndo{}
	if wider.improves() {
		t.Error("a plan that withholds its grants is suggested")
	}
}

func TestUndoOfRepeatedDeleteNamesNextStep(t *testing.T) {
	s := startLossyServer(t)
	s.must("delete-object document:a --yes", "")
	first := s.node.Replica.Head()
	s.must("delete-object document:a --yes", "")
	_, err := s.run(fmt.Sprintf("undo %d --yes", first), "")
	if cli.ExitCode(err) != cli.ExitConflict {
		t.Fatalf("want a conflict, got %v", err)
	}
	s.expectKept(err.Error(), "document:a")
	retry := regexp.MustCompile(`revision (\d+).* deleted the`).FindStringSubmatch(err.Error())[1]
	s.must(fmt.Sprintf("undo %d %s --yes", first, retry), "")
	if got := s.must("read document:a", ""); !strings.Contains(got, "ana") {
		t.Errorf("the advised undo has restored only %s", got)
	}
}
