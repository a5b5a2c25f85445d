package backup

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/pemba-authz/pemba/engine"
)

// Relationship is a relationship as JSON, for a line of NDJSON. A line can also
// have the text form.
type Relationship struct {
	Resource string         `json:"resource"` // type:id
	Relation string         `json:"relation"`
	Subject  string         `json:"subject"` // type:id or type:id#relation
	Caveat   string         `json:"caveat,omitempty"`
	Context  map[string]any `json:"context,omitempty"`
	Expires  string         `json:"expires,omitempty"` // RFC 3339
}

// RelationshipData converts a relationship.
func RelationshipData(r engine.Relationship) Relationship {
	data := Relationship{Resource: r.Resource.String(), Relation: r.Relation, Subject: r.Subject.String()}
	if t := r.Trait; t != nil {
		data.Caveat = t.Caveat
		data.Context = t.Context
		if !t.Expires.IsZero() {
			data.Expires = t.Expires.Format(time.RFC3339Nano)
		}
	}
	return data
}

// ParseLine parses a line: as JSON if it starts with a brace, otherwise as text.
func ParseLine(line string) (engine.Relationship, error) {
	if !strings.HasPrefix(line, "{") {
		return engine.ParseRelationship(line)
	}
	if r, ok := parsePlain(line); ok {
		return r, nil
	}
	return parseJSON(line)
}

// parsePlain parses a valid relationship without a caveat or an expiration, in exactly the
// form in which backups have it. That is nearly every line, and decoding JSON takes several
// times as long.
func parsePlain(line string) (engine.Relationship, bool) {
	var fields [3]string
	for i, before := range [...]string{`{"resource":"`, `,"relation":"`, `,"subject":"`} {
		rest, ok := strings.CutPrefix(line, before)
		if !ok {
			return engine.Relationship{}, false
		}
		fields[i], line, _ = strings.Cut(rest, `"`)
		if !isPlain(fields[i]) {
			return engine.Relationship{}, false
		}
	}
	r, err := Relationship{Resource: fields[0], Relation: fields[1], Subject: fields[2]}.relationship()
	return r, err == nil && line == "}"
}

// isPlain reports whether a JSON string means exactly its bytes.
func isPlain(text string) bool {
	for _, c := range []byte(text) {
		if c < ' ' || c > '~' || c == '\\' {
			return false
		}
	}
	return true
}

func parseJSON(line string) (engine.Relationship, error) {
	dec := json.NewDecoder(strings.NewReader(line))
	dec.UseNumber()
	dec.DisallowUnknownFields()
	var data Relationship
	if err := dec.Decode(&data); err != nil {
		if errors.Is(err, io.ErrUnexpectedEOF) {
			err = errors.New("the JSON object is truncated")
		}
		return engine.Relationship{}, fmt.Errorf("invalid JSON relationship: %w", err)
	}
	if dec.More() {
		return engine.Relationship{}, errors.New("the line has more than one JSON value")
	}
	return data.relationship()
}

func (d Relationship) relationship() (engine.Relationship, error) {
	for _, field := range [][2]string{{"resource", d.Resource}, {"relation", d.Relation}, {"subject", d.Subject}} {
		if field[1] == "" {
			return engine.Relationship{}, fmt.Errorf("%q is missing or empty", field[0])
		}
	}
	resource, err1 := engine.ParseObject(d.Resource)
	err2 := engine.CheckRelationName(d.Relation)
	subject, err3 := engine.ParseSubject(d.Subject)
	r := engine.Relationship{Resource: resource, Relation: d.Relation, Subject: subject}
	err := cmp.Or(err1, err2, err3)
	if err != nil {
		return r, err
	}
	if d.Caveat == "" && len(d.Context) > 0 {
		return r, errors.New(`"context" needs a "caveat"`)
	}
	if d.Caveat == "" && d.Expires == "" {
		return r, nil
	}
	r.Trait = &engine.Trait{Caveat: d.Caveat}
	if len(d.Context) > 0 {
		r.Trait.Context = d.Context
	}
	if d.Expires != "" {
		r.Trait.Expires, err = engine.ParseTime(d.Expires)
	}
	return r, err
}
