package main

import (
	"os"
	"regexp"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/pemba-authz/pemba/internal/moment"
)

var writeTimes = regexp.MustCompile(`Written:\n(  .*\n)+|,\s+"written": \{[^}]*\}`)

// undated saves the last explanation without its authors and times: undated FILE.
func undated(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: undated FILE")
	}
	ts.Check(os.WriteFile(ts.MkAbs(args[0]), writeTimes.ReplaceAll([]byte(ts.ReadFile("stdout")), nil), 0o600))
}

// keepNow keeps the current time: now VARIABLE.
func keepNow(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: now VARIABLE")
	}
	ts.Setenv(args[0], moment.Format(time.Now()))
}
