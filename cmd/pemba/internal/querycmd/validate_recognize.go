package querycmd

import (
	"bytes"
	"errors"
	"io"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/pemba-authz/pemba/internal/backup"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/format/textfile"
	"github.com/pemba-authz/pemba/internal/format/validationfile"
	"github.com/pemba-authz/pemba/schema/syntax"
)

var (
	// relationLine matches a line that begins with a relationship, an assertion or a set.
	relationLine = regexp.MustCompile(`(?m)^[-"'\[ \t]*\w[\w/]*:[\w|=+-][\w/|=+@.-]*#\w+(?:@|["':\s]*$)`)
	decisionRow  = regexp.MustCompile(`^[\w/]+:\S+ \w+ [\w/]+:\S+ (?:allow|deny|conditional)$`)
	testFileName = regexp.MustCompile(`(?i)\.(?:zed|(?:zed|fga)\.ya?ml)$`)
	yamlKeyLine  = regexp.MustCompile(`^([ \t{]*)["']?(\w[\w-]*)["']? *:?`)

	assertionKeys = []string{"assertTrue", "assertFalse", "assertCaveated"}

	// testValues has the form of the value of each top-level key of a validation or store
	// file. The key alone proves nothing: many other tools use "schema", "model" or "tests".
	testValues = map[string]*regexp.Regexp{
		"schema":            regexp.MustCompile(`\b(?:definition|partial) +[\w/]+\s*\{|\bcaveat +[\w/]+\(|\brelation +\w+ *:|\bimport +".*\.zed"|(?m)^\s*\w+ +[a-z][\w/]* *\{\}`),
		"schemaFile":        regexp.MustCompile(`(?i)\.zed\b`),
		"relationships":     relationLine,
		"relationshipsFile": regexp.MustCompile(`(?i)\.txt\b`),
		"assertions":        regexp.MustCompile(`\bassert(?:True|False|Caveated)\b|` + relationLine.String()),
		"assertTrue":        relationLine,
		"assertFalse":       relationLine,
		"assertCaveated":    relationLine,
		"validation":        relationLine,
		"model":             regexp.MustCompile(`\bschema +1\.\d|\btype_definitions\b|\bdefine +\w+ *:`),
		"model_file":        regexp.MustCompile(`\.fga\b|\bfga\.mod\b`),
		"tests":             regexp.MustCompile(`(?s)\b(?:check|list_objects|list_users):.*\b(?:user|object)s?:[-\s"'\[]+[\w-]+:\S`),
	}
)

// recognize reports whether a file in a subdirectory is meant for validate. It does not
// require the file to be valid, because a broken test must fail.
func recognize(path string) (bool, error) {
	if strings.HasPrefix(filepath.Base(path), "._") { // macOS's metadata for the file of that name
		return false, nil
	}
	if testFileName.MatchString(path) || isModelFile(path) {
		return true, nil
	}
	switch extension(path) {
	case ".txt":
		start, err := readStart(path, cli.MaxLine)
		return isRelationshipList(start), err
	case ".csv":
		start, err := readStart(path, cli.MaxLine)
		return isDecisionTable(start), err
	}
	text, err := readStart(path, math.MaxInt64)
	return isTestYAML([]byte(text)), err
}

// readStart reads the beginning of a file, which may be a large unrelated data set.
// It accepts any encoding, so that a test in a wrong one fails instead of being skipped.
func readStart(path string, limit int64) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	data, err := io.ReadAll(io.LimitReader(textfile.NewUncheckedReader(f), limit))
	return string(data), errors.Join(err, f.Close())
}

// isRelationshipList reports whether at least half of the lines are relationships.
func isRelationshipList(text string) bool {
	var lines, relationships int
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if validationfile.NoRelationship(line) {
			continue
		}
		lines++
		if _, err := backup.ParseLine(line); err == nil || relationLine.MatchString(line) {
			relationships++
		}
	}
	return lines > 0 && 2*relationships >= lines
}

// isDecisionTable looks for a decision, or a header with at most one column missing. The
// column "expected" is required, because exports have the other three.
func isDecisionTable(text string) bool {
	for line := range strings.Lines(strings.ToLower(text)) {
		cells := strings.FieldsFunc(line, func(r rune) bool { return strings.ContainsRune(",;|\t", r) })
		for i, cell := range cells {
			cells[i] = strings.Trim(cell, "\" \r\n")
		}
		count := func(columns ...string) int {
			return len(slices.DeleteFunc(slices.Clone(cells), func(cell string) bool { return !resembles(cell, columns...) }))
		}
		if (count("expected") > 0 && count("resource", "permission", "subject") >= 2) || decisionRow.MatchString(strings.Join(cells, " ")) {
			return true
		}
	}
	return false
}

// resembles reports whether word is one of the known words, or a misspelling of one.
func resembles(word string, known ...string) bool {
	return slices.Contains(known, word) || syntax.Nearest(word, known) != ""
}

func isTestEntry(key, value string) bool {
	for known, form := range testValues {
		if resembles(strings.ToLower(key), strings.ToLower(known)) && form.MatchString(value) {
			return true
		}
	}
	return false
}

func isTestYAML(data []byte) bool {
	decoder := yaml.NewDecoder(bytes.NewReader(data))
	for {
		var document yaml.Node
		if err := decoder.Decode(&document); err != nil {
			return !errors.Is(err, io.EOF) && isMalformedTest(string(data))
		}
		root := document.Content[0]
		for i := 0; root.Kind == yaml.MappingNode && i < len(root.Content); i += 2 {
			if isTestEntry(root.Content[i].Value, flatten(root.Content[i+1])) {
				return true
			}
		}
		// Without the space after its colons, a whole file is one scalar.
		if hasAssertionList(root) || (root.Kind == yaml.ScalarNode && isMalformedTest(root.Value)) {
			return true
		}
	}
}

// hasAssertionList searches at any depth, but not in texts: a ConfigMap that embeds a
// validation file is not one itself.
func hasAssertionList(n *yaml.Node) bool {
	for i := 0; n.Kind == yaml.MappingNode && i < len(n.Content); i += 2 {
		if resembles(n.Content[i].Value, assertionKeys...) && relationLine.MatchString(flatten(n.Content[i+1])) {
			return true
		}
	}
	return slices.ContainsFunc(n.Content, hasAssertionList)
}

// flatten returns the keys and scalars of a node, one per line. It does not expand nested
// aliases, which can form cycles.
func flatten(n *yaml.Node) string {
	if n.Alias != nil {
		n = n.Alias
	}
	var text strings.Builder
	var write func(*yaml.Node)
	write = func(n *yaml.Node) {
		text.WriteString("\n" + n.Value)
		for i, child := range n.Content {
			write(child)
			if n.Kind == yaml.MappingNode && i%2 == 0 {
				text.WriteString(":")
			}
		}
	}
	write(n)
	return text.String()
}

// isMalformedTest divides a text that is not YAML, such as a template or a test with a
// syntax error, into top-level entries by indentation alone.
func isMalformedTest(text string) bool {
	var key string
	var value strings.Builder
	indent := len(text)
	for line := range strings.Lines(text) {
		if m := yamlKeyLine.FindStringSubmatch(line); m != nil && len(m[1]) <= indent && !relationLine.MatchString(line) {
			if isTestEntry(key, value.String()) {
				return true
			}
			indent = len(m[1])
			key = m[2]
			line = line[len(m[0]):]
			value.Reset()
		}
		value.WriteString(line)
	}
	return isTestEntry(key, value.String())
}
