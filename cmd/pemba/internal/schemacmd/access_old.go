package schemacmd

import (
	"fmt"
	"os"
	"slices"
)

// doubtAboutOld says why OLD may not be the earlier version, so that a gate would pass a change that
// it has not compared. It returns "" if there is no such reason.
func doubtAboutOld(before, after *source) string {
	if len(before.schema.Types()) == 0 {
		return fmt.Sprintf("%s defines nothing, so no permission is compared: check the command that wrote it "+
			"(a shallow checkout lacks other branches), or review a first version without --fail-on", before.file)
	}
	shared := sharedFiles(before.files, after.files)
	if len(shared) > 0 {
		return fmt.Sprintf("OLD and NEW both read %s, so edits there are not compared: "+
			"give OLD its own copy of the whole directory, for example with `git worktree add`", someOf(shared))
	}
	return ""
}

// sharedFiles returns the later files that are also earlier ones, by any path or link.
func sharedFiles(earlier, later []string) (shared []string) {
	var known []os.FileInfo
	for _, file := range earlier {
		info, err := os.Stat(file)
		if err == nil { // standard input has no path
			known = append(known, info)
		}
	}
	for _, file := range later {
		info, err := os.Stat(file)
		if err == nil && slices.ContainsFunc(known, func(old os.FileInfo) bool { return os.SameFile(old, info) }) {
			shared = append(shared, file)
		}
	}
	return shared
}
