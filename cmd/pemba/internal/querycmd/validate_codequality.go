package querycmd

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"github.com/pemba-authz/pemba/internal/coverage"
)

// codeQualityIssue is an entry of GitLab's code quality report, which annotates a merge request.
type codeQualityIssue struct {
	Description string `json:"description"`
	Check       string `json:"check_name"`
	Fingerprint string `json:"fingerprint"`
	Severity    string `json:"severity"`
	Location    struct {
		Path  string `json:"path"`
		Lines struct {
			Begin int `json:"begin"`
		} `json:"lines"`
	} `json:"location"`
}

func printCodeQuality(w io.Writer, reports []report, covered *coverageResult) error {
	issues := []codeQualityIssue{}
	seen := map[string]int{}
	add := func(file string, line int, check, severity, description string) {
		issue := codeQualityIssue{Description: description, Check: "pemba-" + check, Severity: severity}
		issue.Location.Path = filepath.ToSlash(filepath.Clean(file))
		issue.Location.Lines.Begin = max(line, 1)
		key := issue.Location.Path + "\n" + description // without the line, so that a rule that moves is not new
		seen[key]++
		issue.Fingerprint = fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, key, seen[key])))
		issues = append(issues, issue)
	}
	for _, r := range reports {
		for _, o := range r.outcomes {
			if o.failure != "" {
				add(o.at.File, o.at.Line, o.result(), "blocker", strings.TrimPrefix(o.name+": "+o.failure, ": "))
			}
		}
	}
	for _, it := range covered.items() {
		switch {
		case it.Result == resultExemption:
			add(it.File, it.Line, it.Result, "info", it.Message)
		case it.Result != string(coverage.Untested):
		case it.Kind == coverage.Grant:
			add(it.File, it.Line, it.Result, "minor", it.Message)
		default:
			add(it.File, it.Line, it.Result, "major", it.Message)
		}
	}
	out := json.NewEncoder(w)
	out.SetEscapeHTML(false)
	out.SetIndent("", "  ")
	return out.Encode(issues)
}
