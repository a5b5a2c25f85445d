package querycmd

import (
	"encoding/xml"
	"fmt"
	"io"
	"time"

	"github.com/pemba-authz/pemba/internal/analysis/coverage"
)

// The part of the JUnit format that build servers read.
type (
	junitSuites struct {
		XMLName  xml.Name     `xml:"testsuites"`
		Tests    int          `xml:"tests,attr"`
		Failures int          `xml:"failures,attr"`
		Errors   int          `xml:"errors,attr"`
		Suites   []junitSuite `xml:"testsuite"`
	}
	junitSuite struct {
		Name     string      `xml:"name,attr"`
		Tests    int         `xml:"tests,attr"`
		Failures int         `xml:"failures,attr"`
		Errors   int         `xml:"errors,attr"`
		Skipped  int         `xml:"skipped,attr,omitempty"`
		Time     string      `xml:"time,attr"` // seconds
		Cases    []junitCase `xml:"testcase"`
	}
	junitCase struct {
		Class   string      `xml:"classname,attr"`
		Name    string      `xml:"name,attr"`
		Failure *junitFault `xml:"failure,omitempty"`
		Error   *junitFault `xml:"error,omitempty"`
		Skipped *junitFault `xml:"skipped,omitempty"`
		Output  string      `xml:"system-out,omitempty"`
	}
	junitFault struct {
		Message string `xml:"message,attr"`
		Text    string `xml:",chardata"`
	}
)

// newJUnitFault repeats the message in the text, because GitLab shows only the text.
func newJUnitFault(message, detail string) *junitFault {
	if detail == "" {
		return &junitFault{Message: message, Text: message}
	}
	return &junitFault{Message: message, Text: message + "\n" + detail}
}

func (all *junitSuites) add(s junitSuite) {
	s.Tests = len(s.Cases)
	all.Tests += s.Tests
	all.Failures += s.Failures
	all.Errors += s.Errors
	all.Suites = append(all.Suites, s)
}

// junit has a case for each rule. An untested one fails only if the minimum is missed, so that the
// report agrees with the exit code.
func (c *coverageResult) junit() junitSuite {
	s := junitSuite{Name: "coverage", Time: fmt.Sprintf("%.3f", c.took.Seconds())}
	for _, it := range c.items() {
		one := junitCase{Class: "coverage", Name: it.name()}
		if it.Coverage != nil {
			one.Output = it.Message
		}
		fault := newJUnitFault(it.Message, it.advice())
		switch {
		case c.belowMinimum() && (it.Result == string(coverage.Untested) || it.Coverage != nil):
			one.Failure = fault
			s.Failures++
		case it.Result != string(coverage.Tested) && it.Coverage == nil:
			one.Skipped = fault
			s.Skipped++
		}
		s.Cases = append(s.Cases, one)
	}
	return s
}

func printJUnit(w io.Writer, reports []report, covered *coverageResult) error {
	var all junitSuites
	for _, r := range reports {
		s := junitSuite{Name: r.file, Time: fmt.Sprintf("%.3f", r.took.Round(time.Millisecond).Seconds())}
		for _, o := range r.outcomes {
			c := junitCase{Class: r.file, Name: o.at.String() + " " + o.name}
			fault := newJUnitFault(o.failure, o.detail)
			switch o.result() {
			case "pass":
				c.Output = o.verdict
			case "fail":
				c.Failure = fault
				s.Failures++
			case "error":
				c.Error = fault
				s.Errors++
			}
			s.Cases = append(s.Cases, c)
		}
		all.add(s)
	}
	if covered != nil {
		all.add(covered.junit())
	}
	if _, err := io.WriteString(w, xml.Header); err != nil {
		return err
	}
	enc := xml.NewEncoder(w)
	enc.Indent("", "  ")
	if err := enc.Encode(all); err != nil {
		return err
	}
	_, err := io.WriteString(w, "\n")
	return err
}
