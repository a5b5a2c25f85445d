package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestDocsLeaveDataToService reads the procedures that need root, which no test can run. If one
// leaves root's files in the data directory, the service does not start.
func TestDocsLeaveDataToService(t *testing.T) {
	pages, err := filepath.Glob("../../docs/operate/*.md")
	if err != nil || len(pages) == 0 {
		t.Fatalf("no pages: %v", err)
	}
	asRoot := regexp.MustCompile(`(?m)^ *pemba (\w+) .*--data-dir /var/lib/pemba.*`)
	const chown = "chown -R pemba:pemba /var/lib/pemba"
	for _, page := range pages {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for section := range strings.SplitSeq(string(text), "\n##") {
			afterChown := section[max(strings.LastIndex(section, chown), 0):]
			for _, command := range asRoot.FindAllStringSubmatch(afterChown, -1) {
				if command[1] != "serve" {
					t.Errorf("%s: %q needs `sudo -u pemba`, or a later `%s`", page, command[0], chown)
				}
			}
		}
	}
}
