package servecmd

import "github.com/pemba-authz/pemba/cmd/pemba/internal/servecmd/modeler/bpmn"

// demoProcess is a process of the demo: work that leads to a question, and what follows
// each answer. The last word of yes and of no is the outcome.
type demoProcess struct {
	name, about, start, question string
	lanes, work, yes, no         []string
}

var demoProcesses = []demoProcess{
	{
		name: "Intake", about: "Every report gets a case number on the day it arrives.", lanes: []string{"Customer care", "Back office"},
		start: "Report received", work: []string{"Record the details", "Look up the policy"}, question: "Complete?",
		yes: []string{"Open a case", "Case opened"}, no: []string{"Ask for missing documents", "Waiting for customer"},
	},
	{
		name: "Triage", about: "Simple cases take the fast track; all others get a handler.",
		start: "Case opened", work: []string{"Score the risk"}, question: "Simple case?",
		yes: []string{"Fast track"}, no: []string{"Check for fraud", "Assign a handler", "Assigned"},
	},
	{
		name: "Assessment", about: "Amounts above the handler's limit need an inspection.", lanes: []string{"Handler", "Expert"},
		start: "Case assigned", work: []string{"Review the evidence"}, question: "Within limit?",
		yes: []string{"Calculate the amount", "Assessed"}, no: []string{"Inspect on site", "Send the report", "Report filed"},
	},
	{
		name: "Decision", about: "Legal reviews every rejection before the customer hears of it.", lanes: []string{"Handler", "Legal"},
		start: "Assessed", work: []string{"Check the terms"}, question: "Covered?",
		yes: []string{"Approve the amount", "Notify the customer", "Approved"}, no: []string{"Review the reasons", "Send the rejection", "Rejected"},
	},
	{
		name: "Payment", about: "Money goes only to a verified account.",
		start: "Approved", work: []string{"Enter the payment", "Verify the account"}, question: "Verified?",
		yes: []string{"Transfer the money", "Paid"}, no: []string{"On hold"},
	},
	{
		name: "Appeal", about: "Customers can appeal within 30 days.", lanes: []string{"Complaints", "Customer care"},
		start: "Appeal received", question: "In time?",
		yes: []string{"Hear the customer", "Decide again", "Send the result", "Closed"}, no: []string{"Explain the deadline", "Dismissed"},
	},
	{
		name: "Reporting", about: "The board gets the figures by the fifth working day.",
		start: "Month ends", work: []string{"Close the books", "Review open cases", "Compile the figures"}, question: "Plausible?",
		yes: []string{"Reported"}, no: []string{"Sent back"},
	},
}

// content returns the process as BPMN.
func (d demoProcess) content() string {
	p := bpmn.Process{Name: d.name, Description: d.about, Lanes: d.lanes, Steps: []bpmn.Step{{Kind: bpmn.Start, Name: d.start}}}
	// chain adds steps in a row: tasks of people, one of the system, and one of the kind last.
	chain := func(after, row int, answer string, names []string, last bpmn.Kind) int {
		for i, name := range names {
			kind := []bpmn.Kind{last, bpmn.Automatic, bpmn.UserTask}[min(2, len(names)-1-i)]
			p.Steps = append(p.Steps, bpmn.Step{Kind: kind, Name: name, Column: p.Steps[after].Column + 1, Row: row, After: after, If: answer})
			after = len(p.Steps) - 1
			answer = ""
		}
		return after
	}
	question := chain(0, 0, "", append(d.work, d.question), bpmn.Decision)
	chain(question, 0, "Yes", d.yes, bpmn.End)
	chain(question, 1, "No", d.no, bpmn.End)
	return p.XML()
}
