package main

import (
	"io"
	"os"
	"strings"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/pemba-authz/pemba/internal/backup"
)

// decrypt is the command "decrypt BACKUP KEY OUT", which writes the text of an encrypted backup.
func decrypt(ts *testscript.TestScript, _ bool, args []string) {
	key, err := backup.ParseKey(ts.ReadFile(args[1]))
	ts.Check(err)
	in, err := backup.Unpack(strings.NewReader(ts.ReadFile(args[0])), key)
	ts.Check(err)
	text, err := io.ReadAll(in)
	ts.Check(err)
	ts.Check(os.WriteFile(ts.MkAbs(args[2]), text, 0o600))
}
