package main

import (
	"bufio"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"time"

	"github.com/pquerna/otp"
	"github.com/pquerna/otp/totp"
	"github.com/rogpeppe/go-internal/testscript"

	"github.com/pemba-authz/pemba/internal/testenv"
)

// enrol runs pemba me factor add, and enters a code for the first secret that it shows. A
// second question fails the command: enrol PASSWORD_FILE.
func enrol(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: enrol PASSWORD_FILE")
	}
	c := exec.Command(pembaIn(ts), "me", "factor", "add", "--password-stdin")
	c.Env = []string{"XDG_CONFIG_HOME=" + ts.Getenv("XDG_CONFIG_HOME"), raceOptions + "=" + raceAtOnce}
	in, err := c.StdinPipe()
	ts.Check(err)
	out, err := c.StderrPipe()
	ts.Check(err)
	testenv.Bind(c)
	ts.Check(c.Start())
	_, err = fmt.Fprint(in, ts.ReadFile(args[0]))
	ts.Check(err)
	lines := bufio.NewScanner(out)
	for answered := false; lines.Scan(); {
		line := strings.TrimSpace(lines.Text())
		ts.Logf("%s", line)
		if answered || !strings.HasPrefix(line, "otpauth:") {
			continue
		}
		key, err := otp.NewKeyFromURL(line)
		ts.Check(err)
		code, err := totp.GenerateCode(key.Secret(), time.Now())
		ts.Check(err)
		_, err = fmt.Fprintln(in, code)
		ts.Check(errors.Join(err, in.Close()))
		answered = true
	}
	ts.Check(errors.Join(lines.Err(), c.Wait()))
}
