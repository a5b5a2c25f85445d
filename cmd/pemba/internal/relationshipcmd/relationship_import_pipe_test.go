package relationshipcmd

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/cli"
)

func TestLastLineStopsLargeImport(t *testing.T) {
	s := startLossyServer(t)
	before := s.stored()
	for _, last := range []string{"document:a#viewer@user:1E+17", "document:a#vie"} {
		for _, command := range []string{"import FILE --batch 100", "import - --batch 100"} {
			_, err := s.run(command, manyViewers()+last)
			if cli.ExitCode(err) != cli.ExitRefused || s.stored() != before {
				t.Fatalf("%s, ending with %s: %v", command, last, err)
			}
		}
	}
}

func TestPipeDeletesNothing(t *testing.T) {
	const (
		replace = "import - --replace document#viewer"
		ana     = "document:a#viewer@user:ana\n"
	)
	s := startLossyServer(t)
	before := s.stored()
	var refusal string
	for _, flags := range []string{"", " --yes", " --yes --fail-on gain", " --yes --as-is"} {
		_, err := s.run(replace+flags, ana)
		if cli.ExitCode(err) != cli.ExitUsage || !strings.Contains(err.Error(), "is a pipe") || s.stored() != before {
			t.Fatalf("%q: %v", flags, err)
		}
		refusal = err.Error()
	}
	s.must(replace+" "+regexp.MustCompile(`--confirm \w+`).FindString(refusal), ana)
	s.must(replace+" --yes", ana+"document:a#viewer@user:cy\n") // it only adds
	if output := s.must(replace+" --yes --input-complete", ana); !strings.Contains(output, "1 deleted") {
		t.Error(output)
	}
}

func TestRedirectedFileIsNoPipe(t *testing.T) {
	file, err := os.Open("doc.go")
	if err != nil {
		t.Fatal(err)
	}
	read, write, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	for stdin, want := range map[*os.File]bool{file: false, read: true, write: true} {
		if got := isPipe(&cli.App{Stdin: stdin}, cli.StdinName); got != want {
			t.Errorf("%s: got %t, want %t", stdin.Name(), got, want)
		}
		if err := stdin.Close(); err != nil {
			t.Error(err)
		}
	}
}
