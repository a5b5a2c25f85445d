package cli

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"strings"

	"github.com/spf13/cobra"
)

// Version is the version of this source. The Makefile reads it, and `make gen` copies it
// to the files that name it.
const Version = "0.13.0"

// Release identifies a release build. Package main sets it before any command runs.
var Release struct{ Version, Revision string }

// versionJSON is what the binary knows of its own making.
type versionJSON struct {
	Version  string `json:"version"` // with "-devel" when built from an untagged checkout
	Revision string `json:"revision,omitempty"`
	Modified bool   `json:"modified,omitempty"` // built from files that were not committed
	Go       string `json:"go"`
	Platform string `json:"platform"`
}

func VersionCommand(a *App) *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version",
		Args:  ExactArgs(0, ""),
		RunE: func(*cobra.Command, []string) error {
			v := BuildVersion()
			text := "pemba " + v.Version
			if v.Revision != "" {
				text += fmt.Sprintf(" (%.12s)", v.Revision)
			}
			return a.One([]string{"version", "revision", "go", "platform"}, Item{
				Text:  text + " " + v.Go + " " + v.Platform,
				Cells: []string{v.Version, v.Revision, v.Go, v.Platform},
				Value: v,
			})
		},
	}
}

func BuildVersion() versionJSON {
	v := versionJSON{Version: "v" + Version + "-devel", Go: runtime.Version(), Platform: runtime.GOOS + "/" + runtime.GOARCH}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return v
	}
	if commit, untagged := strings.CutPrefix(info.Main.Version, "v0.0.0-"); untagged {
		v.Version += "." + commit
	} else if info.Main.Version != "" && info.Main.Version != "(devel)" {
		v.Version = info.Main.Version
	}
	for _, s := range info.Settings {
		switch s.Key {
		case "vcs.revision":
			v.Revision = s.Value
		case "vcs.modified":
			v.Modified = s.Value == "true"
		}
	}
	if Release.Version != "" {
		v.Version = Release.Version
		v.Revision = Release.Revision
		v.Modified = false
	}
	return v
}

// versionFlag makes "pemba --version" an alias of "pemba version".
func (a *App) versionFlag(root *cobra.Command) {
	wanted := root.Flags().Bool("version", false, "print the version")
	run := root.RunE
	root.RunE = func(c *cobra.Command, args []string) error {
		if *wanted && len(args) == 0 {
			return VersionCommand(a).RunE(c, nil)
		}
		return run(c, args)
	}
}
