package querycmd

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/format/validationfile"
	"github.com/pemba-authz/pemba/internal/protocol/relproto"
)

// PermissionCommands repeats the questions under the names that users of zed
// know.
func PermissionCommands(a *cli.App) *cobra.Command {
	return cli.Group("permission", "Run checks and lookups with zed's command names", "",
		zedCheckCommand(a), ExpandCommand(a), LookupResourcesCommand(a), LookupSubjectsCommand(a))
}

// askFlags are what every question may be given.
type askFlags struct {
	targetFlags
	context    string
	contextual []string
}

func (f *askFlags) declare(c *cobra.Command) {
	f.targetFlags.declare(c)
	c.Flags().StringVar(&f.context, "caveat-context", "", "values for caveats, as a JSON object; a server accepts 65,536 bytes by default")
	c.Flags().StringArrayVar(&f.contextual, "contextual", nil, "a relationship that holds for this request only, such as group:eng#member@user:ana; may be repeated")
}

// given returns the values for caveats and the contextual relationships.
func (f *askFlags) given() (Given, error) {
	values, err := ContextFlag("--caveat-context", f.context)
	if err != nil {
		return Given{}, err
	}
	given := Given{Values: values}
	for _, text := range f.contextual {
		r, err := f.syntax().relationship(strings.TrimSpace(text))
		if err != nil {
			return Given{}, cli.Usagef("--contextual %.200q: %w", text, err)
		}
		m, err := relproto.Relationship(r, cli.StructOf)
		if err != nil {
			return Given{}, cli.Usagef("--contextual %.200q: %w", text, err)
		}
		given.Contextual = append(given.Contextual, m)
	}
	return given, nil
}

// ContextFlag reads the JSON object in a flag; nil if it is empty.
func ContextFlag(flag, text string) (*structpb.Struct, error) {
	if text == "" {
		return nil, nil
	}
	values, err := validationfile.ParseContext(text)
	if err == nil {
		var out *structpb.Struct
		if out, err = cli.StructOf(values); err == nil {
			return out, nil
		}
	}
	return nil, cli.Usagef("%s: %w", flag, err)
}

// CheckCommand fails unless the answer is allow, so that `pemba check … && deploy` is safe.
func CheckCommand(a *cli.App) *cobra.Command {
	c := checkCommand(a, true)
	c.Long += "\n\nThe exit code is 3 unless the answer is allow. With --exit-status=false, it is 0 for every answer."
	return c
}

// zedCheckCommand has zed's exit codes, for the scripts that were written for zed.
func zedCheckCommand(a *cli.App) *cobra.Command {
	c := checkCommand(a, false)
	c.Long += "\n\nAs in zed, the exit code is 0 for every answer. To guard a step, use \"pemba check\"."
	return c
}

func checkCommand(a *cli.App, exitStatusDefault bool) *cobra.Command {
	var f checkFlags
	c := &cobra.Command{
		Use:   "check RESOURCE PERMISSION SUBJECT",
		Short: "Check whether a subject has a permission on a resource",
		Long: `Answers allow, deny or conditional (the answer depends on caveat values that were not
given). With --explain it shows every step with its relationship, who wrote that and when,
and for a denial the changes to relationships that would allow it, least access first.`,
		Example: "  pemba check document:plan view user:ana --explain\n  pemba check document:plan#view@user:ana --at 20m\n  pemba check document:plan view user:ana --contextual group:eng#member@user:ana\n  pemba check document:plan viewer user:ana --store docs",
		Args:    cli.RangeArgs(1, 3, checkArgs),
		RunE: func(c *cobra.Command, args []string) error {
			q, err := questionOfArgs(c, f.syntax(), args)
			if err != nil {
				return err
			}
			given, err := f.given()
			if err != nil {
				return err
			}
			return f.run(c.Context(), a, q, given)
		},
		ValidArgsFunction: a.CompleteQuestion(cli.ObjectArg, cli.PermissionArg, cli.SubjectArg),
	}
	f.declare(c)
	c.Flags().BoolVar(&f.explain, "explain", false, "show the evaluation trace")
	c.Flags().BoolVar(&f.exitStatus, "exit-status", exitStatusDefault, "exit with 3 unless the answer is allow")
	return c
}

type checkFlags struct {
	askFlags
	explain, exitStatus bool
}

// run answers a question, and prints the answer.
func (f *checkFlags) run(ctx context.Context, a *cli.App, q Question, given Given) error {
	return f.withTarget(ctx, a, given, func(t target) error {
		ask := t.check
		if f.explain {
			ask = t.explain
		}
		r, err := ask(ctx, q)
		if err != nil {
			return err
		}
		if err := printAnswer(a, q, r); err != nil {
			return err
		}
		if f.exitStatus && r.answer.State != engine.Yes {
			return cli.ErrNegative
		}
		return nil
	})
}

const checkArgs = "RESOURCE PERMISSION SUBJECT, or type:id#permission@type:id"

func questionOfArgs(c *cobra.Command, syntax argSyntax, args []string) (Question, error) {
	if len(args) == 3 {
		q, err := syntax.question(args[0], args[1], args[2])
		if err != nil {
			return Question{}, cli.Usagef("%w", err)
		}
		return q, nil
	}
	if len(args) != 1 || !strings.Contains(args[0], "@") {
		return Question{}, cli.Needs(c, checkArgs)
	}
	r, err := syntax.relationship(args[0])
	if err != nil {
		return Question{}, cli.Usagef("%w", err)
	}
	if r.Trait != nil {
		return Question{}, cli.Usagef("a check has no caveat or expiration: omit the brackets, and pass any values with --caveat-context")
	}
	return Question{r.Resource, r.Relation, r.Subject}, nil
}

// NearestShown is how many changes an explanation of a denial offers.
const NearestShown = 5

type Question struct {
	Resource   engine.Object
	Permission string
	Subject    engine.Subject
}

// ParseQuestion reads the three parts that check takes.
func ParseQuestion(resource, permission, subject string) (engine.Object, engine.Subject, error) {
	q, err := schemaSyntax.question(resource, permission, subject)
	return q.Resource, q.Subject, err
}

// result is the answer to a question, with its explanation when that was asked.
type result struct {
	answer    engine.Answer
	revision  string
	undecided string // why there is no answer; the steps show how far it came
	steps     *engine.Step
	leftOut   int // steps that are not among them
	authors   authors
	nearest   []engine.Remedy
}

// text is the result for people.
func (r result) text(color cli.Palette) string {
	paint := map[engine.State]func(string) string{engine.Yes: color.Good, engine.No: color.Bad, engine.Conditional: color.Maybe}
	text := paint[r.answer.State](validationfile.Describe(r.answer))
	if r.steps == nil {
		return text
	}
	text += "\n" + explanation(color, r.steps)
	if r.leftOut > 0 && r.answer.State != engine.Yes { // of a grant only what led to it is shown anyway
		text += fmt.Sprintf("\n… and %d more steps, which are not shown", r.leftOut)
	}
	text += r.authors.text(r.steps)
	if r.answer.State != engine.No {
		return text
	}
	if len(r.nearest) == 0 && r.steps.Reason != "" {
		return text + "\nNo relationship can allow it: " + r.steps.Reason + "."
	}
	if len(r.nearest) == 0 {
		return text + "\nNo small change to the subject's own relationships would allow it."
	}
	return text + "\nAny of these would allow it (least access first):\n" + cli.Indent(strings.Join(changeLines(r.nearest), "\n"), "  ")
}

// changeLines says each remedy on a line.
func changeLines(remedies []engine.Remedy) []string {
	lines := make([]string, len(remedies))
	for i, remedy := range remedies {
		changes := make([]string, len(remedy))
		for k, c := range remedy {
			verb := "create "
			if c.Remove {
				verb = "delete "
			}
			changes[k] = verb + c.Relationship.String()
		}
		lines[i] = strings.Join(changes, ", and ")
	}
	return lines
}

// answerJSON is an answer as data.
type answerJSON struct {
	Resource    string    `json:"resource"`
	Permission  string    `json:"permission"`
	Subject     string    `json:"subject"`
	Result      string    `json:"result"` // allow, deny or conditional
	Missing     []string  `json:"missing,omitempty"`
	Until       string    `json:"until,omitempty"` // when an expiration may change it
	Revision    string    `json:"revision"`
	Explanation *stepJSON `json:"explanation,omitempty"`
	LeftOut     int       `json:"stepsLeftOut,omitempty"` // of the explanation
	WouldGrant  []string  `json:"wouldGrant,omitempty"`
}

func printAnswer(a *cli.App, q Question, r result) error {
	if r.undecided != "" {
		return cli.Refusedf("%s\n%s", r.undecided, explanation(cli.Palette{}, openSteps(r.steps)))
	}
	data := answerJSON{
		Resource: q.Resource.String(), Permission: q.Permission, Subject: q.Subject.String(),
		Result: validationfile.Word(r.answer.State), Missing: r.answer.Missing, Revision: r.revision,
		Explanation: stepData(r.steps, r.authors), LeftOut: r.leftOut, WouldGrant: changeLines(r.nearest),
	}
	if !r.answer.Until.IsZero() {
		data.Until = r.answer.Until.Format(time.RFC3339Nano)
	}
	return a.One([]string{"resource", "permission", "subject", "result", "missing", "revision"}, cli.Item{
		Text:  r.text(a.Palette()),
		Cells: []string{data.Resource, data.Permission, data.Subject, data.Result, strings.Join(data.Missing, " "), data.Revision},
		Value: data,
	})
}
