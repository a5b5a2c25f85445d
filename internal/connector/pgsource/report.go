package pgsource

import (
	"encoding/json"

	"github.com/pemba-authz/pemba/internal/protocol/sourcestate"
)

// samplesPerKind applies to each rule, so that many differences of one kind or rule hide no other.
const samplesPerKind = 5

// The kinds of a Finding.
const (
	Missing = "missing" // only the query has the relationship
	Surplus = "surplus" // only Pemba has it
	Changed = "changed" // its caveat, context or expiration differs
	BadRow  = "bad_row"
)

// Finding is a difference or a bad row.
type Finding struct {
	Kind   string           `json:"kind"`
	Gives  sourcestate.Kind `json:"gives"`
	Stored string           `json:"stored,omitempty"` // the relationship in Pemba
	Wanted string           `json:"wanted,omitempty"` // that of the query
	Reason string           `json:"reason,omitempty"` // the ids of a bad row, and why it is bad
}

// Counts has the number of valid rows, and of the findings of each kind.
type Counts struct {
	Relationships int `json:"relationships"`
	Missing       int `json:"missing"`
	Surplus       int `json:"surplus"`
	Changed       int `json:"changed"`
	BadRows       int `json:"bad_rows"`
}

// Findings returns the number of all findings.
func (c Counts) Findings() int { return c.Missing + c.Surplus + c.Changed + c.BadRows }

// add returns the new count of a kind.
func (c *Counts) add(kind string) int {
	count := &c.BadRows
	switch kind {
	case Missing:
		count = &c.Missing
	case Surplus:
		count = &c.Surplus
	case Changed:
		count = &c.Changed
	}
	*count++
	return *count
}

// RuleReport is the result of comparing one rule with Pemba.
type RuleReport struct {
	Gives sourcestate.Kind `json:"gives"`
	Counts
	Samples []Finding `json:"samples,omitempty"`
}

// Report is the result of comparing all rules.
type Report struct {
	Counts
	Rules   []*RuleReport `json:"rules"`
	Blocked []string      `json:"blocked,omitempty"` // why setup would refuse the rules, or their first round fail

	byKind map[sourcestate.Kind]*RuleReport
	all    *spool // of findings as JSON; nil if the samples suffice
}

// newReport returns a report that receives the round's bad rows.
func (s *Source) newReport(rd *round) *Report {
	report := &Report{byKind: map[sourcestate.Kind]*RuleReport{}}
	rd.visitsBad = func(d difference) { report.add(s.badRowFinding(d)) }
	return report
}

// begin follows the reading of the rows, and precedes the comparison.
func (p *Report) begin(rd *round) {
	for _, r := range rd.rules {
		rule := &RuleReport{Gives: r.Gives, Counts: Counts{Relationships: rd.valid[r.Gives]}}
		p.Rules = append(p.Rules, rule)
		p.byKind[r.Gives] = rule
		p.Relationships += rule.Relationships
	}
}

func (p *Report) add(f Finding) {
	p.Counts.add(f.Kind)
	if rule := p.byKind[f.Gives]; rule.add(f.Kind) <= samplesPerKind {
		rule.Samples = append(rule.Samples, f)
	}
	if p.all != nil {
		text, _ := json.Marshal(f) // it has only texts
		p.all.add(string(text))
	}
}

// EachFinding passes the JSON of every finding to f, if the dry run was asked to keep them.
func (p *Report) EachFinding(f func(text string) error) error {
	if p.all == nil {
		return nil
	}
	return p.all.each(f)
}

// Close discards the findings.
func (p *Report) Close() {
	if p.all != nil {
		p.all.close()
	}
}

func (s *Source) badRowFinding(d difference) Finding {
	ids, _ := parse(keyOf(d.line)) // only a caveat or an expiration can be malformed
	f := Finding{Kind: BadRow, Gives: sourcestate.KindOf(&ids), Reason: d.bad.Reason}
	if d.stored != nil {
		f.Stored = s.plain(*d.stored).String()
	}
	return f
}

func (s *Source) finding(d difference) Finding {
	f := Finding{Gives: sourcestate.KindOf(new(d.relationship()))}
	switch {
	case d.stored == nil:
		f.Kind = Missing
	case d.wanted == nil:
		f.Kind = Surplus
	default:
		f.Kind = Changed
	}
	if d.stored != nil {
		f.Stored = s.plain(*d.stored).String()
	}
	if d.wanted != nil {
		f.Wanted = s.plain(*d.wanted).String()
	}
	return f
}
