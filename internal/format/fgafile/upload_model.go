package fgafile

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/protobuf/encoding/protojson"
)

// The time and stack of the library's parser grow faster than these counts.
const (
	maxNesting    = 25
	maxGroups     = 200 // in one relation
	maxLineBreaks = 200 // in a row
)

// ParseModel parses a model that a client sent. An error with a position is a *SyntaxError.
func ParseModel(name, text string) (*fga.AuthorizationModel, error) {
	if isJSON(text) { // strictly: to ignore a misspelt "condition" would grant access
		model := &fga.AuthorizationModel{}
		if err := protojson.Unmarshal([]byte(text), model); err != nil {
			return nil, located(name, 1, fmt.Errorf("the text is not the JSON of a model: %w", err))
		}
		return model, nil
	}
	if line, excess := tooComplex(text); excess != "" {
		return nil, &SyntaxError{File: name, Line: line, Column: 1, Msg: excess}
	}
	model, err := parseModel(name, 1, text, false)
	if e, ok := errors.AsType[*SyntaxError](err); ok && grammarJargon.MatchString(e.Msg) {
		lines := strings.Split(text, "\n")
		e.Msg = "syntax error: " + expectedForm(lines[min(e.Line, len(lines))-1])
	}
	return model, err
}

// grammarJargon matches the library's messages that list tokens of its grammar.
var grammarJargon = regexp.MustCompile(`^(mismatched input|no viable alternative|extraneous input|missing [A-Z{])`)

func expectedForm(line string) string {
	switch keyword, _, _ := strings.Cut(strings.TrimSpace(line), " "); keyword {
	case "define":
		return "under `relations`, write `define viewer: [user, team#member] or editor or viewer from parent`; the list comes first, and different operators need parentheses"
	case "condition":
		return "after all types, write `condition late(hour: int) { hour > 20 }`"
	}
	return "a model has the lines `model` and `schema 1.1`, then each `type NAME` with its `relations` and `define` lines, then its conditions"
}

func tooComplex(text string) (line int, excess string) {
	depth, breaks := 0, 0
	for source := range strings.Lines(text) {
		line++
		code := uncommented(source)
		if strings.Contains(code, "define") && strings.Count(code, "(") > maxGroups {
			return line, fmt.Sprintf("the relation has more than %d parentheses; split it into several", maxGroups)
		}
		for _, c := range code + "\n" {
			switch c {
			case ' ', '\t':
			case '\n', '\r':
				breaks++
			case '\f':
				return line, "the line contains a form feed; remove it"
			case '(':
				depth++
				breaks = 0
			case ')':
				depth = max(depth-1, 0)
				breaks = 0
			default:
				breaks = 0
			}
			if depth > maxNesting {
				return line, fmt.Sprintf("parentheses are nested more than %d deep", maxNesting)
			}
			if breaks > maxLineBreaks {
				return line, fmt.Sprintf("%d consecutive lines are empty or comments; remove some", maxLineBreaks)
			}
		}
	}
	return 0, ""
}
