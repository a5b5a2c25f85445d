package relationshipcmd

import (
	"io/fs"
	"os"

	"github.com/pemba-authz/pemba/internal/cli"
)

// isPipe reports whether an input comes from another program, whose failure would look like the
// end of the input. A file that the shell has redirected to standard input does not.
func isPipe(a *cli.App, name string) bool {
	var info fs.FileInfo
	var err error
	switch stdin, isFile := a.Stdin.(*os.File); {
	case name != cli.StdinName:
		info, err = os.Stat(name)
	case isFile:
		info, err = stdin.Stat()
	default:
		return true
	}
	return err != nil || info.Mode()&(fs.ModeNamedPipe|fs.ModeSocket) != 0
}

// refusePipedDeletes accepts deletes that somebody has seen: by their digest, or on a terminal.
func (r *changeRun) refusePipedDeletes(p *proposal, mayBeCut bool) error {
	asksPerson := !r.flags.yes && isInteractive(r.app)
	if !mayBeCut || p.plan.Deleted == 0 || r.flags.digest != "" || asksPerson {
		return nil
	}
	return cli.Usagef("%s: %s, but the input is a pipe, which does not show whether its producer has failed. "+
		"Save it to a file, check the producer's exit code, and import the file. "+
		"If you know that it is complete, pass --input-complete with --yes, or --confirm %s", r.nothing(), p.question, p.plan.GetDigest())
}
