package decisionlog

import (
	"bytes"
	"encoding/json"
	"strconv"
	"time"
)

// appendJSON appends the line and a newline, exactly as a json.Encoder without HTML escaping
// does, in a fraction of its time. The tags of line are the specification.
func (l *line) appendJSON(b []byte) []byte {
	b = append(b, `{"time":"`...)
	b = l.Time.AppendFormat(b, time.RFC3339Nano)
	b = append(b, '"')
	b = appendOptional(b, `,"node":`, l.Node)
	b = appendOptional(b, `,"request_id":`, l.Request)
	b = appendOptional(b, `,"caller":`, l.Caller)
	b = appendString(b, `,"call":`, l.Call)
	b = appendOptional(b, `,"store":`, l.Store)
	b = appendOptional(b, `,"model":`, l.Model)
	b = appendString(b, `,"resource":`, l.Resource)
	b = appendString(b, `,"permission":`, l.Permission)
	b = appendString(b, `,"subject":`, l.Subject)
	b = append(b, `,"revision":`...)
	b = strconv.AppendUint(b, l.Revision, 10)
	b = appendOptional(b, `,"answer":`, l.Answer)
	b = appendList(b, `,"missing_context":[`, l.Missing)
	b = appendOptional(b, `,"error":`, l.Error)
	if l.Results != nil {
		b = append(b, `,"results":`...)
		b = strconv.AppendInt(b, int64(*l.Results), 10)
	}
	b = append(b, `,"ms":`...)
	b = strconv.AppendFloat(b, l.MS, 'f', -1, 64) // encoding/json uses no exponent for any Duration
	b = appendList(b, `,"path":[`, l.Path)
	b = appendOptional(b, `,"where":`, l.Where)
	if l.ContextualCount != 0 {
		b = append(b, `,"contextual_count":`...)
		b = strconv.AppendInt(b, int64(l.ContextualCount), 10)
	}
	b = appendList(b, `,"contextual":[`, l.Contextual)
	return append(b, "}\n"...)
}

func appendOptional(b []byte, prefix, text string) []byte {
	if text == "" {
		return b
	}
	return appendString(b, prefix, text)
}

// appendList omits an empty list. The prefix ends with the opening bracket.
func appendList(b []byte, prefix string, texts []string) []byte {
	if len(texts) == 0 {
		return b
	}
	for _, text := range texts {
		b = appendString(b, prefix, text)
		prefix = ","
	}
	return append(b, ']')
}

// appendString leaves every text that might need an escape to encoding/json.
func appendString(b []byte, prefix, text string) []byte {
	b = append(b, prefix...)
	for _, c := range []byte(text) {
		if c < ' ' || c > '~' || c == '"' || c == '\\' {
			return appendEscaped(b, text)
		}
	}
	b = append(b, '"')
	b = append(b, text...)
	return append(b, '"')
}

func appendEscaped(b []byte, text string) []byte {
	buffer := bytes.NewBuffer(b)
	encoder := json.NewEncoder(buffer)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(text) // neither a string nor a buffer can fail
	return bytes.TrimSuffix(buffer.Bytes(), []byte("\n"))
}
