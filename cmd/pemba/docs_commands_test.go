package main

import (
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/pemba-authz/pemba/internal/cli"
)

// commandWords are the flags of a command, and the commands under it, as its help shows
// them.
type commandWords struct {
	flags    map[string]bool
	commands map[string]*commandWords
}

func wordsOf(c *cobra.Command) *commandWords {
	w := &commandWords{flags: map[string]bool{"--help": true}, commands: map[string]*commandWords{}}
	add := func(f *pflag.Flag) {
		if f.Hidden {
			return
		}
		w.flags["--"+f.Name] = true
		if f.Shorthand != "" {
			w.flags["-"+f.Shorthand] = true
		}
	}
	c.LocalFlags().VisitAll(add)
	c.InheritedFlags().VisitAll(add)
	for _, under := range c.Commands() {
		if under.IsAvailableCommand() {
			w.commands[under.Name()] = wordsOf(under)
		}
	}
	return w
}

func allWords() *commandWords {
	return wordsOf(newRoot(&cli.App{Stdout: io.Discard, Stderr: io.Discard}))
}

// all returns every flag of the command and those under it.
func (c *commandWords) all() map[string]bool {
	flags := maps.Clone(c.flags)
	for _, under := range c.commands {
		maps.Copy(flags, under.all())
	}
	return flags
}

var (
	// Where pemba stands as a command: at the beginning of one, after the prompt
	// or a separator, or after a program that runs another.
	commandCall = regexp.MustCompile(`(?:^|[|;&(] *|\$ |-- |exec \S+ |sudo(?: -\S+(?: [a-z]+)?)* |PEMBA_\w+=\S* )(?:bin/)?pemba ([a-z][^|;&)#<>` + "`" + `\n]*)`)
	codeOfLine  = regexp.MustCompile("`([^`\n]+)`")
	// A flag alone, or with its value: not a line that goes on with flags of others.
	flagAlone = regexp.MustCompile(`^--[a-z-]+\b`)
	flagGiven = regexp.MustCompile(`(?:^|[\s=\[(])(--?[a-zA-Z][a-zA-Z-]*)`)
)

// snippets returns the code of a document: what is indented, fenced, or between
// backquotes.
func snippets(text string) []string {
	var all []string
	fenced := false
	text = strings.ReplaceAll(text, "\\\n", " ") // lines that go on
	for line := range strings.Lines(text) {
		line = strings.TrimSuffix(line, "\n")
		switch {
		case strings.HasPrefix(strings.TrimSpace(line), "```"):
			fenced = !fenced
		case fenced, strings.HasPrefix(line, "    "), strings.HasPrefix(line, "#     "):
			all = append(all, strings.TrimSpace(strings.TrimPrefix(line, "#")))
		default:
			for _, m := range codeOfLine.FindAllStringSubmatch(line, -1) {
				all = append(all, m[1])
			}
		}
	}
	return all
}

// documents are the files whose commands are checked: the pages, and deploy/.
func documents(t *testing.T) map[string]string {
	t.Helper()
	all := map[string]string{}
	for name, text := range pages(t) {
		if name == "README.md" || name == "SECURITY.md" || strings.HasPrefix(name, "docs/") {
			all[name] = text
		}
		// Only the upgrade steps: a list of changes also names the flags of other servers.
		if strings.HasPrefix(name, "changelog/") {
			_, steps, _ := strings.Cut(text, "\n## Upgrading from ")
			all[name], _, _ = strings.Cut(steps, "\n## ")
		}
	}
	err := filepath.WalkDir("../../deploy", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || strings.HasSuffix(path, ".go") || strings.HasPrefix(d.Name(), "go.") || d.Type()&fs.ModeSymlink != 0 {
			return err
		}
		text, err := os.ReadFile(path)
		all[strings.TrimPrefix(filepath.ToSlash(path), "../../")] = string(text)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// TestCommandsExist finds every command of pemba in what is written here, and
// demands that the binary has it with these flags.
func TestCommandsExist(t *testing.T) {
	tree := allWords()
	flags := tree.all()
	found := 0
	for name, text := range documents(t) {
		for _, snippet := range snippets(text) {
			if flag := flagAlone.FindString(snippet); flag != "" && !flags[flag] {
				t.Errorf("%s: no command has the flag %s", name, flag)
			}
			for _, m := range commandCall.FindAllStringSubmatch(snippet, -1) {
				found++
				if why := tree.refuses(strings.Fields(m[1])); why != "" {
					t.Errorf("%s: %s: %s", name, snippet, why)
				}
			}
		}
	}
	if found < 30 {
		t.Errorf("only %d commands were found: are they still read right?", found)
	}
}

// refuses returns what the binary does not know of a command line, "" when it
// knows it all. Words of upper case stand for what people put in.
func (c *commandWords) refuses(words []string) string {
	at := c
	for len(words) > 0 && len(at.commands) > 0 {
		next, ok := at.commands[words[0]]
		if !ok {
			if words[0] == "--help" || strings.Contains(words[0], "…") {
				return ""
			}
			return "there is no command " + words[0]
		}
		at, words = next, words[1:]
	}
	for _, m := range flagGiven.FindAllStringSubmatch(strings.Join(words, " "), -1) {
		if !at.flags[m[1]] && m[1] != "--help" {
			return "it has no flag " + m[1]
		}
	}
	return ""
}

// TestCommandsRefuse makes sure that the check can say no.
func TestCommandsRefuse(t *testing.T) {
	tree := allWords()
	for line, fine := range map[string]bool{
		"serve --data-dir DIR --drain=5s": true, "serve --data-dirs DIR": false, "srve": false, "backup create FILE": true,
		"backup make FILE": false, "check document:plan view user:ana -o json": true, "check document:plan view user:ana -x": false,
	} {
		if why := tree.refuses(strings.Fields(line)); (why == "") != fine {
			t.Errorf("%s: %q", line, why)
		}
	}
	for text, want := range map[string]string{
		"    $ pemba cluster status": "cluster status", "Run `pemba health`.": "health", "pemba serve in prose": "",
		"    kubectl exec pemba-0 -- pemba cluster status": "cluster status", "    systemctl restart pemba": "",
		"    docker compose exec pemba pemba version": "version", "    sudo -u pemba pemba debug verify": "debug verify",
	} {
		got := ""
		for _, s := range snippets(text) {
			for _, m := range commandCall.FindAllStringSubmatch(s, -1) {
				got += m[1]
			}
		}
		if got != want {
			t.Errorf("%q: found %q, want %q", text, got, want)
		}
	}
}

// TestVariablesExist finds every variable of pemba in what is written here.
func TestVariablesExist(t *testing.T) {
	known := map[string]bool{
		"PEMBA_ENDPOINT": true, "PEMBA_TOKEN": true, "PEMBA_INSECURE": true, "PEMBA_CA": true, "PEMBA_CERT": true, "PEMBA_KEY": true, "PEMBA_DATA_DIR": true, // of clients
		"PEMBA_SECRET": true, "PEMBA_": true, // of the compose files; of all
		"PEMBA_BENCH_SPICEDB": true, // of make bench
		"PEMBA_BENCH_ETCD":    true,
		"PEMBA_BENCH_OPENFGA": true,
		"PEMBA_BENCH_PEMBA":   true,
		"PEMBA_BENCH_OLD":     true,
		"PEMBA_BENCH_NEW":     true,
		"PEMBA_BINARY":        true, // of the npm package
		"PEMBA_PIPELINE_ID":   true, // of changes

		// Of the tests.
		"PEMBA_CHAOS_SEED": true, "PEMBA_CHROMIUM": true, "PEMBA_NO_SKIPS": true, "PEMBA_POSTGRES_BIN": true,
		"PEMBA_SEED": true, "PEMBA_SHOTS": true, "PEMBA_TEST_OPENSEARCH": true,
		"PEMBA_TEST_OPENFGA": true, "PEMBA_TEST_SPICEDB": true,
	}
	for flag := range allWords().commands["serve"].flags {
		known["PEMBA_"+strings.ToUpper(strings.ReplaceAll(strings.TrimPrefix(flag, "--"), "-", "_"))] = true
	}
	variable := regexp.MustCompile(`PEMBA_[A-Z_]*`)
	for name, text := range documents(t) {
		for _, v := range variable.FindAllString(text, -1) {
			if !known[v] {
				t.Errorf("%s: %s means nothing to pemba", name, v)
			}
		}
	}
}
