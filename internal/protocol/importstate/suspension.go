package importstate

import (
	"encoding/base64"
	"encoding/json"
	"strconv"
	"strings"
)

const suspensionPrefix = "\n\ndefinition " + WriteInProgress + " {\n\t// "

// Operation identifies a change, so that only its repetition ends its suspension.
type Operation struct {
	Name  string `json:"name"`
	Input string `json:"input"`
}

// MoveOperation identifies the move TYPE#OLD=NEW.
func MoveOperation(move string, subjects bool) Operation {
	return Operation{Name: "move", Input: move + " " + strconv.FormatBool(subjects)}
}

// Suspension is stored as a comment in the definition WriteInProgress.
type Suspension struct {
	Operation
	Permissions []string `json:"permissions"`
	Text        string   `json:"schema"` // without the suspension
}

// SuspensionOf reads a schema. If that is not suspended, the result has only its text.
func SuspensionOf(schema string) (s Suspension) {
	_, encoded, _ := strings.Cut(schema, suspensionPrefix)
	encoded, _, _ = strings.Cut(encoded, "\n")
	if text, err := base64.StdEncoding.DecodeString(encoded); err != nil || json.Unmarshal(text, &s) != nil {
		return Suspension{Text: schema}
	}
	return s
}

// Definition returns the text to append to a schema.
func (s *Suspension) Definition() string {
	encoded, _ := json.Marshal(s) // only strings
	return suspensionPrefix + base64.StdEncoding.EncodeToString(encoded) + "\n}\n"
}
