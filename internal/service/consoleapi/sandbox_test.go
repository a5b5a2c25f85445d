package consoleapi

import (
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/backend"
	consolev1 "github.com/pemba-authz/pemba/server/api/pemba/console/v1"
)

// TestSandboxesAtOnce starts one sandbox too many. It must be refused, and must run
// after another one has ended.
func TestSandboxesAtOnce(t *testing.T) {
	s := &sandboxService{API: newAPI(t)}
	ask := &consolev1.RunSandboxRequest{Files: &consolev1.SandboxFiles{SchemaText: "definition user {}"}}
	for range backend.MaxSandboxes {
		if err := s.Gates.Sandboxes.Enter(); err != nil {
			t.Fatal(err)
		}
	}
	_, run := s.RunSandbox(t.Context(), ask)
	_, check := s.CheckSandbox(t.Context(), &consolev1.CheckSandboxRequest{Files: ask.Files, Text: "user:a#friend@user:b"})
	for _, err := range []error{run, check} {
		if code := status.Code(s.Status(t.Context(), "", err)); code != codes.ResourceExhausted && code != codes.Unavailable {
			t.Errorf("one too many: %v (%s)", err, code)
		}
	}
	s.Gates.Sandboxes.Leave()
	if _, err := s.RunSandbox(t.Context(), ask); err != nil {
		t.Errorf("when another is done: %v", err)
	}
}

// TestLineRoom fills an answer up to its limits of lines and bytes.
func TestLineRoom(t *testing.T) {
	ten := strings.Split(strings.Repeat("0123456789 ", 10), " ")[:10]
	for _, test := range []struct {
		lines, bytes int
		all          []string
		some, more   int
	}{
		{100, 1_000, ten, 10, 0},
		{3, 1_000, ten, 3, 7},
		{100, 49, ten, 4, 6},
		{100, 50, ten, 5, 5},
		{0, 1_000, ten, 0, 10},
		{10_000, 100_000, slices.Repeat(ten, 101), maxResultLines, 10},
		{100, 1_000, nil, 0, 0},
	} {
		room := lineRoom{test.lines, test.bytes}
		some, more := room.cut(test.all)
		if len(some) != test.some || more != test.more || room.lines != test.lines-test.some || room.bytes != test.bytes-10*test.some {
			t.Errorf("%v: %d lines and %d more, room for %v", test, len(some), more, room)
		}
	}
}

func TestSandboxCoverage(t *testing.T) {
	s := newSandboxService(newAPI(t))
	files := &consolev1.SandboxFiles{
		SchemaText:    "definition user {} // é😀\ndefinition doc {\n relation reader: user\n relation banned: user\n permission view = reader - banned\n}",
		Relationships: "doc:a#reader@user:ana\ndoc:a#reader@user:eve\ndoc:a#banned@user:eve",
		Assertions:    "assertTrue: [doc:a#view@user:ana]",
	}
	run := func(coverage bool) *consolev1.SandboxCoverage {
		resp, err := s.RunSandbox(t.Context(), &consolev1.RunSandboxRequest{Files: files, Coverage: coverage})
		if err != nil {
			t.Fatal(err)
		}
		return resp.Coverage
	}
	got := run(true)
	if got.GetPercent() != 50 || len(got.Rules) != 1 {
		t.Fatalf("the coverage is %v", got)
	}
	rule := got.Rules[0]
	marked := string(utf16.Decode(utf16.Encode([]rune(files.SchemaText))[rule.Range.From:rule.Range.To]))
	if marked != "banned" || !rule.Restriction {
		t.Errorf("%q is marked for %v", marked, rule)
	}
	files.Assertions += "\n" + rule.Section + ":\n" + rule.Expectation
	if got := run(true); got.GetPercent() != 100 {
		t.Errorf("with the proposal, the coverage is %v", got)
	}
	if got := run(false); got != nil {
		t.Errorf("unasked, the coverage is %v", got)
	}
	files.Relationships = "doc:a#reader@user:ana"
	files.Assertions = "assertTrue: [doc:a#view@user:ana]"
	got = run(true)
	if len(got.GetRules()) != 1 || got.Rules[0].NewCase == nil || len(got.NeverDenied) != 1 {
		t.Fatalf("without a banned reader, the coverage is %v", got)
	}
	added := got.Rules[0].NewCase
	for _, line := range added.Relationships {
		files.Relationships += "\n" + line
	}
	files.Assertions += "\n" + added.Section + ":\n" + added.Expectation
	if got := run(true); got.GetPercent() != 100 || len(got.NeverDenied) != 0 {
		t.Errorf("with the case, the coverage is %v", got)
	}
	files.Relationships = ""
	if got := run(true); got != nil {
		t.Errorf("although an assertion fails, the coverage is %v", got)
	}
}
