package main

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/testenv"
)

// TestDocsWithPostgres is TestDocs for the pages whose commands need a database.
func TestDocsWithPostgres(t *testing.T) {
	found := false
	for name, blocks := range shellBlocks(t) {
		if !slices.ContainsFunc(blocks, func(b block) bool { return b.kind == "sh postgres" }) {
			continue
		}
		found = true
		t.Run(strings.TrimSuffix(filepath.Base(name), ".md"), func(t *testing.T) {
			url := startPostgres(t)
			for _, program := range []string{"bash", "curl", "psql"} {
				testenv.Tool(t, program, program)
			}
			for i := range blocks {
				blocks[i].kind = strings.TrimSuffix(blocks[i].kind, " postgres")
			}
			dir := repositoryCopy(t)
			runPage(t, dir, fmt.Sprintf("DATABASE_URL=%q\n", url)+pageScript(blocks))
			comparePrinted(t, dir, blocks)
		})
	}
	if !found {
		t.Error(`no page has a block "sh postgres": are the pages still read right?`)
	}
}
