package bpmn

import (
	"encoding/xml"
	"fmt"
	"io"
	"strings"
)

// element is an element of a BPMN file, with the attributes that a preview needs.
type element struct {
	XMLName  xml.Name
	ID       string    `xml:"id,attr"`
	Shows    string    `xml:"bpmnElement,attr"`
	X        float64   `xml:"x,attr"`
	Y        float64   `xml:"y,attr"`
	Width    float64   `xml:"width,attr"`
	Height   float64   `xml:"height,attr"`
	Children []element `xml:",any"`
}

// all returns the children with a name.
func (e element) all(name string) (found []element) {
	for _, child := range e.Children {
		if child.XMLName.Local == name {
			found = append(found, child)
		}
	}
	return found
}

// first returns the first child with a name, or an empty element.
func (e element) first(name string) element { return append(e.all(name), element{})[0] }

// index records the kind of every element by its id.
func (e element) index(kinds map[string]string) {
	kinds[e.ID] = e.XMLName.Local
	for _, child := range e.Children {
		child.index(kinds)
	}
}

// Preview draws the shapes and flows of a BPMN file as SVG. Only numbers of the file get
// into it. The preview of a damaged file shows what comes before the damage.
func Preview(file string) string {
	var root element
	decoder := xml.NewDecoder(strings.NewReader(file))
	decoder.CharsetReader = func(_ string, r io.Reader) (io.Reader, error) { return r, nil } // it is UTF-8, whatever it declares
	_ = decoder.Decode(&root)
	kinds := map[string]string{}
	root.index(kinds)
	var plane element
	for _, diagram := range root.all("BPMNDiagram") {
		plane = diagram.first("BPMNPlane")
		if len(plane.Children) > 0 {
			break
		}
	}

	var d document
	var left, top, right, bottom float64
	for i, shape := range plane.all("BPMNShape") {
		b := shape.first("Bounds")
		if i == 0 {
			left = b.X
			top = b.Y
			right = b.X
			bottom = b.Y
		}
		left = min(left, b.X)
		top = min(top, b.Y)
		right = max(right, b.X+b.Width)
		bottom = max(bottom, b.Y+b.Height)
		d.shape(kinds[shape.Shows], b)
	}
	for _, edge := range plane.all("BPMNEdge") {
		var points []string
		for _, p := range edge.all("waypoint") {
			points = append(points, fmt.Sprintf("%g,%g", p.X, p.Y))
		}
		d.line(`<polyline points="%s" fill="none"/>`, strings.Join(points, " "))
	}
	width, height := max(right-left, 600)+20, bottom-top+20 // a single shape must not fill the picture
	return fmt.Sprintf(`<svg xmlns="http://www.w3.org/2000/svg" viewBox="%g %g %g %g" stroke="#7c83c9" stroke-width="4" fill="#7c83c9" fill-opacity=".2">%s</svg>`,
		(left+right-width)/2, top-10, width, height, d.String())
}

func (d *document) shape(kind string, b element) {
	const rect = `<rect x="%g" y="%g" width="%g" height="%g" `
	w, h := b.Width/2, b.Height/2
	switch {
	case strings.HasSuffix(kind, "Event"):
		d.line(`<circle cx="%g" cy="%g" r="%g" stroke="#3aa57c" fill="#3aa57c"/>`, b.X+w, b.Y+h, w)
	case strings.HasSuffix(kind, "Gateway"):
		d.line(`<path d="M%g %gl%g %g %g %g %g %gz" stroke="#d4962f" fill="#d4962f"/>`, b.X, b.Y+h, w, -h, w, h, -w, h)
	case kind == "participant", kind == "lane", kind == "group":
		d.line(rect+`fill="none" stroke-opacity=".2"/>`, b.X, b.Y, b.Width, b.Height)
	default:
		d.line(rect+`rx="12"/>`, b.X, b.Y, b.Width, b.Height)
	}
}
