package main

import (
	"os"
	"regexp"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/pemba-authz/pemba/internal/lib/timeparse"
)

var writeTimes = regexp.MustCompile(`Written:\n(  .*\n)+|,\s+"written": \{[^}]*\}`)

// undated saves the last explanation without its authors and times: undated FILE.
func undated(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: undated FILE")
	}
	ts.Check(os.WriteFile(ts.MkAbs(args[0]), writeTimes.ReplaceAll([]byte(ts.ReadFile("stdout")), nil), 0o600))
}

// keepNow keeps the current time, or a later one: now VARIABLE [OFFSET].
func keepNow(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 1 || len(args) > 2 {
		ts.Fatalf("usage: now VARIABLE [OFFSET]")
	}
	at := time.Now()
	if len(args) == 2 {
		offset, err := time.ParseDuration(args[1])
		ts.Check(err)
		at = at.Add(offset)
	}
	ts.Setenv(args[0], timeparse.Format(at))
}

// awaitTime returns when a time has passed: after TIME.
func awaitTime(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: after TIME")
	}
	at, err := time.Parse(time.RFC3339, args[0])
	ts.Check(err)
	time.Sleep(time.Until(at))
}
