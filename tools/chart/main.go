// Chart draws the output of BenchmarkPeers as SVG: go run ./chart OUTPUT CHART.
package main

import (
	"cmp"
	"errors"
	"fmt"
	"html"
	"log"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// comparison is one line of the benchmark's output.
type comparison struct {
	peer, workload string
	own, other     float64 // requests per second
}

func (c comparison) ratio() float64 { return c.own / c.other }

var (
	resultLine = regexp.MustCompile(`(?m)^BenchmarkPeers/(\w+)/(\S+?)(?:-\d+)?\s(.*)$`)
	rates      = regexp.MustCompile(`(\S+) peer/s.*\s(\S+) pemba/s`)
)

func parse(output string) (all []comparison, _ error) {
	for _, line := range resultLine.FindAllStringSubmatch(output, -1) {
		c := comparison{peer: line[1], workload: strings.NewReplacer("/size=", " of ", "/", ", ", "_", " ").Replace(line[2])}
		if m := rates.FindStringSubmatch(line[3]); m != nil {
			_, _ = fmt.Sscan(m[1]+" "+m[2], &c.other, &c.own) // a failure leaves a zero
		}
		if c.own <= 0 || c.other <= 0 {
			return nil, fmt.Errorf("expected positive values of peer/s and pemba/s in %q", line[0])
		}
		all = append(all, c)
	}
	if all == nil || strings.Contains(output, "FAIL") {
		return nil, errors.New("expected the output of a successful run of BenchmarkPeers")
	}
	return all, nil
}

// draw scales each pair of bars to the longer one, and puts a peer's smallest ratio first.
func draw(all []comparison) string {
	const width, left, barWidth, rowHeight = 760, 215, 365, 38
	slices.SortStableFunc(all, func(a, b comparison) int {
		return cmp.Or(cmp.Compare(b.peer, a.peer), cmp.Compare(a.ratio(), b.ratio()))
	})
	var body strings.Builder
	text := func(x, y int, attributes, s string) {
		fmt.Fprintf(&body, "<text x=\"%d\" y=\"%d\" %s>%s</text>\n", x, y, attributes, html.EscapeString(s))
	}
	y := 0
	for i, c := range all {
		if i == 0 || c.peer != all[i-1].peer {
			text(16, y+26, `font-size="15" font-weight="bold"`, "Pemba and "+c.peer+": requests per second")
			y += 42
		}
		bar := func(top int, name, color string, rate float64) {
			length := max(1, int(barWidth*rate/max(c.own, c.other)))
			fmt.Fprintf(&body, "<rect x=\"%d\" y=\"%d\" width=\"%d\" height=\"13\" fill=%q/>\n", left, top, length, color)
			text(left+length+6, top+11, `font-size="12"`, name+" "+round(rate, 3))
		}
		text(16, y+18, "", c.workload)
		bar(y, "Pemba", "#1c6fd1", c.own)
		bar(y+15, c.peer, "#8c959f", c.other)
		text(width-16, y+18, `text-anchor="end" font-weight="bold"`, round(c.ratio(), 2)+"×")
		y += rowHeight
	}
	return fmt.Sprintf(`<svg xmlns="http://www.w3.org/2000/svg" width="%[1]d" height="%[2]d" viewBox="0 0 %[1]d %[2]d" font-family="sans-serif" font-size="13" fill="#1f2328">
<rect width="100%%" height="100%%" fill="#fff"/>
%s</svg>
`, width, y+6, &body)
}

// round keeps some significant digits.
func round(x float64, digits int) string {
	x, _ = strconv.ParseFloat(strconv.FormatFloat(x, 'g', digits, 64), 64) // it parses its own output
	return strconv.FormatFloat(x, 'f', -1, 64)
}

func convert(from, to string) error {
	output, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	all, err := parse(string(output))
	if err != nil {
		return fmt.Errorf("%s: %w", from, err)
	}
	return os.WriteFile(to, []byte(draw(all)), 0o644)
}

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: chart OUTPUT CHART")
	}
	if err := convert(os.Args[1], os.Args[2]); err != nil {
		log.Fatal(err)
	}
}
