package releases

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// The exit codes that scripts rely on.
const (
	exitOK       = 0
	exitUsage    = 2
	exitNegative = 3
	exitRefused  = 4
	exitConflict = 6
)

// edits runs the subcommands of "pemba relationship" as a script would. After each, the exit code,
// standard output and the stored relationships are compared.
type edits struct {
	*run
	scripts map[*side]*script // has both sides from the start, so that they only read it

	// Of the next command.
	actor string
	input string
	exit  int
}

// script is what one side has printed.
type script struct {
	last      printout
	failure   error             // of the last command
	variables map[string]string // by their names in a command line, such as <mistake>
}

func editScenario(variant string, work func(edits)) scenario {
	return scenario{family: "edits", variant: variant, actors: []string{"operator", "job", "hr"}, work: func(r *run) {
		r.require(named("first schema", overGRPC), writeSchema(overGRPC, editSchema))
		scripts := map[*side]*script{r.old: {}, r.new: {}}
		work(edits{run: r, scripts: scripts, actor: "operator"})
	}}
}

// createActors creates an administrator's key for each actor, and returns the file of the keys.
func (r *run) createActors(p programs) string {
	keyMaker := &side{programs: p, ctx: r.t.Context(), dir: r.t.TempDir()}
	r.actorKeys = map[string]string{}
	var lines strings.Builder
	for _, actor := range r.scenario.actors {
		key, line := r.createKey(keyMaker, actor, "admin")
		r.actorKeys[actor] = key
		lines.WriteString(line + "\n")
	}
	keyFile := filepath.Join(keyMaker.dir, "keys")
	must(r.t, os.WriteFile(keyFile, []byte(lines.String()), 0o600))
	return keyFile
}

// begin starts a part of the scenario, with only the relationships of editWorld.
func (e edits) begin(part string) {
	e.part = part
	for _, sc := range e.scripts {
		sc.variables = map[string]string{}
	}
	wanted := state{}
	for line := range strings.Lines(editWorld) {
		r := parsed("%s", strings.TrimSpace(line))
		wanted[r.String()] = r
	}
	e.require("return to the first state", action{"", func(s *side) (any, error) {
		current, err := s.state()
		if err != nil {
			return nil, err
		}
		return nil, s.replaceState(current, wanted)
	}})
}

// inEachFormat performs a part once for each format of output. The work receives its flag.
func (e edits) inEachFormat(part string, work func(format string)) {
	for _, format := range []string{"", " -o json", " -o csv"} {
		e.begin(part)
		work(format)
	}
}

func (e edits) as(actor string) edits {
	e.actor = actor
	return e
}

// reading gives a command its standard input.
func (e edits) reading(input string) edits {
	e.input = input
	return e
}

// exiting makes an exit code the purpose of a command, so that success counts as a difference.
func (e edits) exiting(code int) edits {
	e.exit = code
	return e
}

func (e edits) file(name, content string) {
	for s := range e.scripts {
		must(e.t, s.writeFile(name, content))
	}
}

// do runs "pemba relationship" with the words of a line, after replacing its variables.
func (e edits) do(line string) {
	if !e.change(named(line, overCLI), action{e.input, func(s *side) (any, error) {
		result, err := e.runOn(s, line)
		e.scripts[s].failure = err
		return result, err
	}}) {
		e.t.Errorf("step %d, %s: both sides refuse %s, so it compares nothing: %v", e.steps, e.part, line, e.scripts[e.new].failure)
	}
}

func (e edits) runOn(s *side, line string) (any, error) {
	sc := e.scripts[s]
	sc.last = printout{}
	for name, value := range sc.variables {
		if value == "" && strings.Contains(line, name) {
			return nil, fmt.Errorf("an earlier command has printed no value for %s", name)
		}
		line = strings.ReplaceAll(line, name, value)
	}
	args := strings.Fields("relationship " + line)
	printed, err := s.capture(e.actorKeys[e.actor], e.input, args...)
	if err != nil {
		return nil, err
	}
	sc.last = printed
	if printed.exit != e.exit {
		return nil, &refusal{code: fmt.Sprintf("exit status %d instead of %d", printed.exit, e.exit), message: printed.stdout + printed.stderr}
	}
	format := ""
	if i := slices.Index(args, "-o"); i >= 0 {
		format = args[i+1]
	}
	return printed.result(format)
}

// keep sets a variable of each side from the output of its last command.
func (e edits) keep(variable string, find func(printout) string) {
	for _, sc := range e.scripts {
		sc.variables[variable] = find(sc.last)
	}
}

// doAndKeep runs a command, and sets a variable to the revision that it prints.
func (e edits) doAndKeep(variable, line string) {
	e.do(line)
	e.keep(variable, printout.revision)
}

// nextRevision is the start of a range that selects the following commands.
func nextRevision(p printout) string {
	revision, err := strconv.Atoi(p.revision())
	if err != nil {
		return ""
	}
	return strconv.Itoa(revision + 1)
}
