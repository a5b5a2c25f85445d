package cli

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"path/filepath"
	"strings"
)

// AnnotationFormats are the formats of PrintAnnotations, for ExtraFormat.
const AnnotationFormats = "codequality github"

// Severity ranks an annotation, in the terms of GitLab.
type Severity string

const (
	SeverityInfo    Severity = "info"
	SeverityMinor   Severity = "minor"
	SeverityMajor   Severity = "major"
	SeverityBlocker Severity = "blocker" // fails the job
)

// Annotation marks a line in a pull or merge request.
type Annotation struct {
	File         string
	Line, Column int
	Check        string // the kind of finding
	Severity     Severity
	Message      string // identifies the finding from one commit to the next
	Detail       string // follows the message, and may change while the finding stays
}

func (n Annotation) path() string { return filepath.ToSlash(filepath.Clean(n.File)) }

func (n Annotation) text() string {
	if n.Detail == "" {
		return n.Message
	}
	return n.Message + "\n" + n.Detail
}

// Annotates reports whether the format is one of AnnotationFormats.
func (a *App) Annotates() bool { return a.Format == "codequality" || a.Format == "github" }

// PrintAnnotations prints the annotations on standard output. What report prints for people
// goes to standard error, so that a job needs only one run for its annotations and its log.
func (a *App) PrintAnnotations(all []Annotation, report func() error) error {
	stdout := a.Stdout
	format := a.Format
	a.Stdout = a.Stderr
	a.Format = "auto"
	err := report()
	a.Stdout = stdout
	a.Format = format
	if err != nil {
		return err
	}
	if format == "github" {
		return printWorkflowCommands(stdout, all)
	}
	return printCodeQuality(stdout, all)
}

// printWorkflowCommands prints the lines that a runner of GitHub Actions turns into annotations.
func printWorkflowCommands(w io.Writer, all []Annotation) error {
	message := strings.NewReplacer("%", "%25", "\r", "%0D", "\n", "%0A")
	property := strings.NewReplacer("%", "%25", "\r", "%0D", "\n", "%0A", ":", "%3A", ",", "%2C")
	var out strings.Builder
	for _, n := range all {
		command := "warning"
		switch n.Severity {
		case SeverityBlocker:
			command = "error"
		case SeverityInfo:
			command = "notice"
		}
		fmt.Fprintf(&out, "::%s file=%s,line=%d", command, property.Replace(n.path()), max(n.Line, 1))
		if n.Column > 0 {
			fmt.Fprintf(&out, ",col=%d", n.Column)
		}
		fmt.Fprintf(&out, "::%s\n", message.Replace(n.text()))
	}
	_, err := io.WriteString(w, out.String())
	return err
}

// codeQualityIssue is an entry of GitLab's code quality report.
type codeQualityIssue struct {
	Description string   `json:"description"`
	Check       string   `json:"check_name"`
	Fingerprint string   `json:"fingerprint"`
	Severity    Severity `json:"severity"`
	Location    struct {
		Path  string `json:"path"`
		Lines struct {
			Begin int `json:"begin"`
		} `json:"lines"`
	} `json:"location"`
}

// printCodeQuality puts the brackets of a report with entries on lines of their own. The job in
// deploy/gitlab relies on that to join reports.
func printCodeQuality(w io.Writer, all []Annotation) error {
	issues := []codeQualityIssue{}
	seen := map[string]int{}
	for _, n := range all {
		issue := codeQualityIssue{Description: n.text(), Check: "pemba-" + n.Check, Severity: n.Severity}
		issue.Location.Path = n.path()
		issue.Location.Lines.Begin = max(n.Line, 1)
		key := n.path() + "\n" + n.Message // without the line, so that a rule that moves is not new
		seen[key]++
		issue.Fingerprint = fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, key, seen[key])))
		issues = append(issues, issue)
	}
	out := json.NewEncoder(w)
	out.SetEscapeHTML(false)
	out.SetIndent("", "  ")
	return out.Encode(issues)
}
