package main

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/testenv"
)

// startBystander asks what no step of the walk-through may change, from the moment that the store has
// its tuples. The questions cover a membership, a share, a banned user's share and a stranger.
const startBystander = `
ask() {
	local user document want answer
	for question in ana,budget,true bo,budget,true eve,roadmap,false bo,roadmap,false; do
		IFS=, read -r user document want <<< "$question"
		answer=$(curl -sS $STORE/check "$@" -d '{"tuple_key": {"user": "user:'$user'", "relation": "can_view", "object": "document:'$document'"}}' 2>&1) || true
		[[ $answer == *'"allowed":'$want* ]] || echo "$question $*: $answer" >> wrong
	done
}
revision() { curl -sS --fail-with-body "${STORE%/stores/*}/pemba/v1/revisions/resolve" -d '{}' | sed -E 's/.*"revision": ?"([0-9]+)".*/\1/'; }
first=$(revision)
ask
until [ -e stop ]; do ask; done &
bystander=$!
`

// stopBystander also asks at every revision, because a wrong state can be too brief for the loop.
const stopBystander = `
touch stop
wait $bystander
last=$(revision)
test "$last" -gt "$first"
for at in $(seq "$first" "$last"); do ask -H "Pemba-At: $at"; done
if [ -e wrong ]; then cat wrong >&2; false; fi
`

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
			if name == "docs/build/openfga-application.md" {
				blocks[0].text += startBystander
				blocks[len(blocks)-1].text = stopBystander + blocks[len(blocks)-1].text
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
