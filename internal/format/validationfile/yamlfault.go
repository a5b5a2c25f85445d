package validationfile

import (
	"bytes"
	"errors"
	"fmt"
	"strings"

	yaml "go.yaml.in/yaml/v4"
)

// YAMLFault returns the line of the syntax error in a YAML text, from 1, and its
// description. The line is 0 if it is unknown. err is the error from yaml.v3 for the
// text.
//
// yaml.v3 reads the files, but its errors name the line at which the block around
// the fault begins. Its successor v4 reports the place at which it stopped.
func YAMLFault(data []byte, err error) (line int, msg string) {
	msg = strings.TrimPrefix(err.Error(), "yaml: ")
	if _, scanErr := fmt.Sscanf(msg, "line %d:", &line); scanErr == nil {
		_, msg, _ = strings.Cut(msg, ": ")
	}
	fault, ok := errors.AsType[*yaml.LoadError](parseAll(data))
	if !ok {
		return line, msg
	}
	line = fault.Mark.Line
	if line == 0 { // a control character has only its offset
		line = 1 + bytes.Count(data[:min(fault.Mark.Index, len(data))], []byte("\n"))
	}
	if fault.ContextMsg == "while scanning a simple key" || fault.ContextMsg == "while scanning a quoted scalar" {
		line = fault.ContextMark.Line // the parser has looked further for the colon or the quote
	}
	lastLine := 1 + bytes.Count(bytes.TrimSuffix(data, []byte("\n")), []byte("\n"))
	return min(line, lastLine), msg
}

// parseAll returns the error that ends parsing, which is io.EOF for a valid text.
func parseAll(data []byte) error {
	dec := yaml.NewDecoder(bytes.NewReader(data))
	for {
		var doc yaml.Node
		if err := dec.Decode(&doc); err != nil {
			return err
		}
	}
}
