package servecmd

import (
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/portal"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema/syntax"
)

// TestStatedLimits holds the tables of docs/reference/limits.md against the program.
func TestStatedLimits(t *testing.T) {
	text, err := os.ReadFile("../../../../docs/reference/limits.md")
	if err != nil {
		t.Fatal(err)
	}
	constants := map[string]int{
		"text of a schema": syntax.MaxText, "operands of": syntax.MaxOperands, "parentheses": syntax.MaxParens,
		"body of a caveat": syntax.MaxCEL, "name of a definition": engine.MaxTypeName, "id of an object": engine.MaxObjectID,
		"caveat context of a relationship": store.MaxStoredContext, "line of an imported": cli.MaxLine,
		"file of users": portal.MaxImport, "rows of a file": portal.MaxImportRows,
	}
	var f serveFlags
	flags := pflag.NewFlagSet("serve", pflag.ContinueOnError)
	f.declare(flags)
	moved, held := 0, 0
	for line := range strings.Lines(string(text)) {
		cells := strings.Split(line, "|")
		if len(cells) < 4 || strings.HasPrefix(line, "|---") || strings.HasPrefix(line, "| what") {
			continue
		}
		what, stated := strings.TrimSpace(cells[1]), plainLimit(cells[2])
		if name, isFlag := strings.CutPrefix(strings.Trim(cells[3], " `"), "--"); isFlag {
			flag := flags.Lookup(name)
			if flag == nil || stated != "" && flag.DefValue != stated {
				t.Errorf("%s: %s is stated for --%s, which is %+v", what, cells[2], name, flag)
			}
			moved++
		}
		for begin, limit := range constants {
			if strings.HasPrefix(what, begin) {
				if stated != strconv.Itoa(limit) {
					t.Errorf("%s: %s is stated, and it is %d", what, cells[2], limit)
				}
				held++
			}
		}
	}
	if held != len(constants) || moved < 15 {
		t.Errorf("%d constants and %d flags were held against the program, want %d and 15 or more", held, moved, len(constants))
	}
}

// plainLimit returns a limit as flags have it: "4 MiB" is 4194304, "1 min" is 1m0s. It
// is "" for one that is not a number, such as "any number".
func plainLimit(stated string) string {
	number, unit, _ := strings.Cut(strings.TrimSpace(stated), " ")
	n, err := strconv.Atoi(strings.ReplaceAll(number, ",", ""))
	if err != nil {
		return ""
	}
	switch unit {
	case "KiB":
		n <<= 10
	case "MiB":
		n <<= 20
	case "s":
		return (time.Duration(n) * time.Second).String()
	case "min":
		return (time.Duration(n) * time.Minute).String()
	}
	return strconv.Itoa(n)
}

// TestCacheWithin gives the server less memory than a default cache would take.
func TestCacheWithin(t *testing.T) {
	for _, c := range []struct{ size, limit, want int64 }{
		{2 << 30, 0, 2 << 30},                // no limit
		{2 << 30, 8 << 30 / 10 * 9, 2 << 30}, // the default limit
		{2 << 30, 300 << 20, 100 << 20},
	} {
		if got := cacheWithin(c.size, c.limit); got != c.want {
			t.Errorf("a cache of %d bytes under a limit of %d has %d, want %d", c.size, c.limit, got, c.want)
		}
	}
}

func TestSmallMemoryLimitIsReported(t *testing.T) {
	for limit, want := range map[int64]bool{0: false, 24 << 20: true, 256 << 20: false} {
		var f serveFlags
		f.limits.Memory = limit
		if warnings := strings.Join(f.warnings(), "\n"); strings.Contains(warnings, "--memory-limit") != want {
			t.Errorf("the warnings for a limit of %d bytes:\n%s", limit, warnings)
		}
	}
}
