// Package jsonkeys finds the values that encoding/json drops: of a repeated key, it keeps only the
// last. A merge that loses the braces between two relationships leaves such keys.
//
// Pass only text that has been decoded without an error. The package does not validate, because
// json.Decoder.Token would take longer than all the rest of an import.
package jsonkeys

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
)

// RepeatedError reports a key with two different values. A repetition of the same value loses nothing.
type RepeatedError struct {
	Key           string
	First, Second string // the values, as JSON
	Offset        int    // of the second one
}

func (e *RepeatedError) Error() string {
	return fmt.Sprintf("the key %.80q is repeated, with %.80s and %.80s: keep one, or give each object its own braces", e.Key, e.First, e.Second)
}

// CheckContext checks a caveat's context, in which the case of a key matters.
func CheckContext(text string) error {
	s := &scanner{text: text}
	return s.value(false)
}

// CheckRelationships checks a relationship, or an array of them.
func CheckRelationships(text string) error {
	s := &scanner{text: text}
	return s.value(true)
}

// CheckLine checks a relationship as JSON or in the text form, where only a context has braces.
// ignored, unless it is nil, reports the fields whose values the caller does not use.
func CheckLine(line string, ignored func(field string) bool) error {
	const leastQuotes = 12 // of the three fields that every relationship has
	start := strings.IndexByte(line, '{')
	switch {
	case start < 0:
		return nil
	case start > 0:
		return CheckContext(line[start:])
	case strings.Count(line, `"`) <= leastQuotes:
		return nil
	}
	s := &scanner{text: line, ignored: ignored}
	if err := s.value(true); err != nil {
		return err
	}
	if strings.Contains(line[s.pos:], "{") { // json.Decoder.More does not look beyond a closing bracket
		return errors.New("the line has more than one JSON value")
	}
	return nil
}

type scanner struct {
	text    string
	pos     int
	ignored func(field string) bool
}

// next skips white space and separators, and returns the following byte, or 0 at the end.
func (s *scanner) next() byte {
	for ; s.pos < len(s.text); s.pos++ {
		switch c := s.text[s.pos]; c {
		case ' ', '\t', '\r', '\n', ',', ':':
		default:
			return c
		}
	}
	return 0
}

// more reports whether an object or array continues, and otherwise passes its end.
func (s *scanner) more() bool {
	c := s.next()
	if c == '}' || c == ']' {
		s.pos++
		return false
	}
	return c != 0
}

// value passes one value. hasFields is set if its keys name fields, which ignore case.
func (s *scanner) value(hasFields bool) error {
	switch s.next() {
	case '{':
		return s.object(hasFields)
	case '[':
		s.pos++
		for s.more() {
			if err := s.value(hasFields); err != nil {
				return err
			}
		}
	case '"':
		s.quoted()
	default:
		for s.pos < len(s.text) && !strings.ContainsRune(",]} \t\r\n", rune(s.text[s.pos])) {
			s.pos++
		}
	}
	return nil
}

func (s *scanner) object(hasFields bool) error {
	values := map[string]string{}
	s.pos++
	for s.more() {
		key := unquote(s.quoted())
		name := key
		if hasFields {
			name = strings.ToLower(key)
		}
		s.next()
		start := s.pos
		if err := s.value(hasFields && name == "condition"); err != nil {
			return err
		}
		value := s.text[start:s.pos]
		first, repeated := values[name]
		values[name] = value
		if !repeated || first == value {
			continue
		}
		if !hasFields || s.ignored == nil || !s.ignored(key) {
			return &RepeatedError{Key: key, First: first, Second: value, Offset: start}
		}
	}
	return nil
}

// quoted passes a string, and returns it with its quotes.
func (s *scanner) quoted() string {
	start := s.pos
	end := start + 1
	for end < len(s.text) && s.text[end] != '"' {
		if s.text[end] == '\\' {
			end++
		}
		end++
	}
	s.pos = min(end+1, len(s.text))
	return s.text[start:s.pos]
}

func unquote(quoted string) string {
	if !strings.Contains(quoted, `\`) {
		return strings.Trim(quoted, `"`)
	}
	var text string
	_ = json.Unmarshal([]byte(quoted), &text) // the caller has decoded it before
	return text
}
