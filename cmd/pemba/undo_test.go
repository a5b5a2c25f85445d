package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/pemba-authz/pemba/internal/testenv"
)

// TestUndoLargeDelete undoes a large delete, with and without killing the server.
func TestUndoLargeDelete(t *testing.T) {
	testenv.Long(t, "deletes and restores many relationships twice")
	size := 30_000
	if os.Getenv("PEMBA_SOAK") != "" {
		size = 150_000
	}
	var data strings.Builder
	for i := range size {
		fmt.Fprintf(&data, "document:d%d#viewer@user:u%d\n", i/3, i%1000)
	}
	hint := regexp.MustCompile(`(?:relationship undo|revision) ([\d.,]+)`)
	testscript.Run(t, testscript.Params{
		Files: []string{"../../testdata/script/large/undo.txtar"},
		Setup: func(e *testscript.Env) error {
			e.Setenv("PEMBA_INSECURE", "true")
			e.Setenv("XDG_CONFIG_HOME", filepath.Join(e.WorkDir, "config"))
			for _, port := range []string{"GRPC", "HTTP", "METRICS", "RAFT"} {
				e.Setenv("PEMBA_"+port+"_ADDR", "127.0.0.1:0")
			}
			e.Values[serversKey{}] = map[string]*background{}
			return os.WriteFile(filepath.Join(e.WorkDir, "documents.txt"), []byte(data.String()), 0o600)
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"code": code, "up": up, "down": down, "until": until, "background": inBackground, "ended": ended,
			// hinted VARIABLE keeps the revisions that bulk-delete named.
			"hinted": func(ts *testscript.TestScript, _ bool, args []string) {
				ts.Setenv(args[0], hint.FindStringSubmatch(ts.ReadFile("stderr") + ts.ReadFile("stdout"))[1])
			},
			// without FILE LINE removes a line.
			"without": func(ts *testscript.TestScript, _ bool, args []string) {
				ts.Check(os.WriteFile(ts.MkAbs(args[0]), []byte(strings.Replace(ts.ReadFile(args[0]), args[1]+"\n", "", 1)), 0o600))
			},
		},
	})
}
