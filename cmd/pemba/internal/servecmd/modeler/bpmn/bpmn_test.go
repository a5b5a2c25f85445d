package bpmn

import (
	"encoding/xml"
	"slices"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/testenv"
)

func TestFromText(t *testing.T) {
	for text, want := range map[string][]string{
		"":       nil,
		"<xml/>": nil,
		"Intake\r\n\r\n1. Ask \"why\" & <wait>\r\n2) Decide\r\n  - Pay 5 €": {`Ask "why" & <wait>`, "Decide", "Pay 5 €"},
	} {
		file := From(`"A" & B`, text)
		var got struct {
			Description string `xml:"process>documentation"`
			Tasks       []struct {
				Name string `xml:"name,attr"`
			} `xml:"process>task"`
		}
		if err := xml.Unmarshal([]byte(file), &got); err != nil {
			t.Fatal(err)
		}
		var names []string
		for _, task := range got.Tasks {
			names = append(names, task.Name)
		}
		if got.Description != text || !slices.Equal(names, want) {
			t.Errorf("%q has the description %q and the tasks %q", text, got.Description, names)
		}
		if From("", "\uFEFF"+file) != "\uFEFF"+file {
			t.Errorf("the BPMN of %q is converted again", text)
		}
	}
}

func TestPreview(t *testing.T) {
	file := Process{Steps: []Step{{Kind: Start}, {Kind: Decision, Column: 1}, {Kind: Task, Name: "secret", Column: 2, Row: 1, After: 1}}}.XML()
	svg := Preview(strings.Replace(file, "UTF-8", "ISO-8859-1", 1))
	for part, want := range map[string]int{"<circle": 1, "<path": 1, "<rect": 1, "<polyline": 2, "270,100 270,225 370,225": 1, "secret": 0} {
		if got := strings.Count(svg, part); got != want {
			t.Errorf("%q occurs %d times, want %d:\n%s", part, got, want, svg)
		}
	}
}

func FuzzPreview(tf *testing.F) {
	f := testenv.NewCorpus(tf)
	file := From("", "1. a\n2. b")
	for _, seed := range []string{file, file[:len(file)-100], "- \x00\xff"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, content string) {
		if err := xml.Unmarshal([]byte(Preview(From("", content))), new(struct{})); err != nil {
			t.Errorf("the preview is not XML: %v", err)
		}
	})
}
