// Package bpmn writes simple processes as BPMN 2.0, and draws previews of BPMN files.
// Editing happens in the browser.
package bpmn

import (
	"encoding/xml"
	"fmt"
	"strings"
)

// Kind is the name of a BPMN element.
type Kind string

// The kinds of steps.
const (
	Start     Kind = "startEvent"
	End       Kind = "endEvent"
	Task      Kind = "task"
	UserTask  Kind = "userTask"
	Automatic Kind = "serviceTask"
	Decision  Kind = "exclusiveGateway"
)

// Process is a set of steps on a grid.
type Process struct {
	Name, Description string
	Lanes             []string // one for each row, or none
	Steps             []Step
}

// Step is one shape with the flow that leads to it. Flows never lead to the left.
type Step struct {
	Kind        Kind
	Name        string
	Column, Row int
	After       int    // index of the step before; ignored for a Start
	If          string // label of the flow
}

const (
	columnWidth = 150
	rowHeight   = 150
	laneHead    = 30
)

type point struct{ x, y int }

// box returns the centre of a step, and half its width and height.
func (s Step) box() (centre, half point) {
	centre = point{120 + s.Column*columnWidth, rowHeight/2 + s.Row*rowHeight}
	switch s.Kind {
	case Start, End:
		return centre, point{18, 18}
	case Decision:
		return centre, point{25, 25}
	}
	return centre, point{50, 40}
}

// route returns the corners of a flow. To reach another row it first goes up or down.
func route(from, to Step) []point {
	a, ah := from.box()
	b, bh := to.box()
	if from.Row == to.Row {
		return []point{{a.x + ah.x, a.y}, {b.x - bh.x, b.y}}
	}
	if to.Row < from.Row {
		ah.y, bh.y = -ah.y, -bh.y
	}
	if from.Column == to.Column {
		return []point{{a.x, a.y + ah.y}, {b.x, b.y - bh.y}}
	}
	return []point{{a.x, a.y + ah.y}, {a.x, b.y}, {b.x - bh.x, b.y}}
}

const namespace = "http://www.omg.org/spec/BPMN/20100524/MODEL"

// document collects the lines of an XML file.
type document struct{ strings.Builder }

// line adds a line, and escapes the strings among its arguments.
func (d *document) line(format string, args ...any) {
	for i, arg := range args {
		if text, ok := arg.(string); ok {
			var escaped strings.Builder
			_ = xml.EscapeText(&escaped, []byte(text)) // a Builder never fails
			args[i] = escaped.String()
		}
	}
	_, _ = fmt.Fprintf(d, format+"\n", args...)
}

// XML returns the process as a BPMN file.
func (p Process) XML() string {
	var d document
	d.line(`<?xml version="1.0" encoding="UTF-8"?>`)
	d.line(`<definitions xmlns="%s" xmlns:bpmndi="http://www.omg.org/spec/BPMN/20100524/DI" xmlns:dc="http://www.omg.org/spec/DD/20100524/DC" `+
		`xmlns:di="http://www.omg.org/spec/DD/20100524/DI" id="Definitions" targetNamespace="urn:pemba:modeler">`, namespace)
	root := "Process"
	if len(p.Lanes) > 0 {
		root = "Collaboration"
		d.line(`<collaboration id="Collaboration"><participant id="Pool" name="%s" processRef="Process"/></collaboration>`, p.Name)
	}
	p.writeModel(&d)
	d.line(`<bpmndi:BPMNDiagram id="Diagram"><bpmndi:BPMNPlane id="Plane" bpmnElement="%s">`, root)
	p.writeLayout(&d)
	d.line(`</bpmndi:BPMNPlane></bpmndi:BPMNDiagram></definitions>`)
	return d.String()
}

func (p Process) writeModel(d *document) {
	d.line(`<process id="Process" name="%s">`, p.Name)
	if p.Description != "" {
		d.line(`<documentation>%s</documentation>`, p.Description)
	}
	if len(p.Lanes) > 0 {
		d.line(`<laneSet id="Lanes">`)
		for row, name := range p.Lanes {
			d.line(`<lane id="Lane%d" name="%s">`, row, name)
			for i, s := range p.Steps {
				if s.Row == row {
					d.line(`<flowNodeRef>Step%d</flowNodeRef>`, i)
				}
			}
			d.line(`</lane>`)
		}
		d.line(`</laneSet>`)
	}
	for i, s := range p.Steps {
		d.line(`<%s id="Step%d" name="%s"/>`, s.Kind, i, s.Name)
		if s.Kind != Start {
			d.line(`<sequenceFlow id="Flow%d" name="%s" sourceRef="Step%d" targetRef="Step%[1]d"/>`, i, s.If, s.After)
		}
	}
	d.line(`</process>`)
}

func (p Process) writeLayout(d *document) {
	const bounds = `<dc:Bounds x="%d" y="%d" width="%d" height="%d"/>`
	width := 0
	for _, s := range p.Steps {
		at, _ := s.box()
		width = max(width, at.x+columnWidth/2)
	}
	if len(p.Lanes) > 0 {
		d.line(`<bpmndi:BPMNShape bpmnElement="Pool" isHorizontal="true">`+bounds+`</bpmndi:BPMNShape>`, 0, 0, width, len(p.Lanes)*rowHeight)
	}
	for row := range p.Lanes {
		d.line(`<bpmndi:BPMNShape bpmnElement="Lane%d" isHorizontal="true">`+bounds+`</bpmndi:BPMNShape>`, row, laneHead, row*rowHeight, width-laneHead, rowHeight)
	}
	for i, s := range p.Steps {
		at, half := s.box()
		d.line(`<bpmndi:BPMNShape bpmnElement="Step%d" isMarkerVisible="%t">`+bounds, i, s.Kind == Decision, at.x-half.x, at.y-half.y, 2*half.x, 2*half.y)
		if s.Kind == Decision { // below it, the label would cover a flow
			d.line(`<bpmndi:BPMNLabel>`+bounds+`</bpmndi:BPMNLabel>`, at.x-45, at.y-half.y-22, 90, 14)
		}
		d.line(`</bpmndi:BPMNShape>`)
		if s.Kind != Start {
			d.line(`<bpmndi:BPMNEdge bpmnElement="Flow%d">`, i)
			for _, corner := range route(p.Steps[s.After], s) {
				d.line(`<di:waypoint x="%d" y="%d"/>`, corner.x, corner.y)
			}
			d.line(`</bpmndi:BPMNEdge>`)
		}
	}
}
