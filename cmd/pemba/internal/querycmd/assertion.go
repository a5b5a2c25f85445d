package querycmd

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/format/validationfile"
	consolev1 "github.com/pemba-authz/pemba/server/api/pemba/console/v1"
)

func AssertionCommands(a *cli.App) *cobra.Command {
	return cli.Group("assertion", "Manage stored assertions", `A set of assertions is a list of checks with their expected answers. Sets are stored on the
server; the console's workbench saves them too. "pemba assertion run" checks a set against
the data of the server, "pemba validate" checks a file against the data in the file.`,
		assertionListCommand(a),
		assertionRunCommand(a),
		assertionSaveCommand(a),
		assertionDeleteCommand(a),
	)
}

// setJSON is a set, as data.
type setJSON struct {
	Name        string `json:"name"`
	Description string `json:"description,omitempty"`
	Assertions  int    `json:"assertions"`
	Version     uint64 `json:"version"`         // revision that wrote it
	Fault       string `json:"fault,omitempty"` // why it cannot be read
}

func assertionListCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List the sets of assertions by name",
		Args:  cli.ExactArgs(0, ""),
		RunE: func(c *cobra.Command, _ []string) error {
			return a.WithReader(c.Context(), func(cl *cli.Client) error {
				out := a.List("name", "assertions", "description", "version", "fault")
				return errors.Join(printSets(c.Context(), a, cl, out), out.Close())
			})
		},
	}
}

func printSets(ctx context.Context, a *cli.App, cl *cli.Client, out *cli.Printer) error {
	req := &consolev1.ListAssertionsRequest{Consistency: cli.ConsistencyAt("")}
	for {
		page, err := cl.Assertions.ListAssertions(ctx, req)
		if err != nil {
			return err
		}
		for _, s := range page.GetSets() {
			d := setJSON{s.GetName(), s.GetDescription(), len(s.GetAssertions()), s.GetVersion(), s.GetFault()}
			n := strconv.Itoa(d.Assertions)
			version := strconv.FormatUint(d.Version, 10)
			it := cli.Item{Text: cli.Words(d.Name, n, d.Description, d.Fault), Cells: []string{d.Name, n, d.Description, version, d.Fault}, Value: d}
			if err := out.Add(it); err != nil {
				return err
			}
		}
		req.OptionalCursor = page.GetAfterResultCursor()
		if req.OptionalCursor == nil {
			return nil
		}
	}
}

// resultJSON is what became of an assertion, as data.
type resultJSON struct {
	Set      string   `json:"set"`
	Text     string   `json:"text"`
	Context  any      `json:"context,omitempty"`
	Expected string   `json:"expected"`
	Answer   string   `json:"answer,omitempty"`
	Missing  []string `json:"missing,omitempty"`
	Error    string   `json:"error,omitempty"`
	Passed   bool     `json:"passed"`
}

// answers are what the answers of the console's API mean; the rest is denied.
var answers = map[consolev1.Answer]engine.State{
	consolev1.Answer_ANSWER_NO: engine.No, consolev1.Answer_ANSWER_CONDITIONAL: engine.Conditional, consolev1.Answer_ANSWER_YES: engine.Yes,
}

func assertionRunCommand(a *cli.App) *cobra.Command {
	var at string
	c := &cobra.Command{
		Use:   "run [NAME...]",
		Short: "Run assertions, all at one revision",
		Long: `Runs the assertions of the named sets, or of all sets, and prints those that fail. With an
output format other than auto (-o) it prints all of them. The exit code is 3 if one fails.`,
		Example: "  pemba assertion run\n  pemba assertion run release -o json",
		RunE: func(c *cobra.Command, names []string) error {
			return a.WithClientAt(c.Context(), at, func(cl *cli.Client, at string) error {
				r, err := cl.Assertions.RunAssertions(c.Context(), &consolev1.RunAssertionsRequest{Consistency: cli.ConsistencyAt(at), Names: names})
				if err != nil {
					return err
				}
				if err := printResults(a, r.GetResults()); err != nil {
					return err
				}
				a.Note("%d passed, %d failed", r.GetPassed(), r.GetFailed())
				if r.GetFailed() > 0 {
					return cli.ErrNegative
				}
				return nil
			})
		},
	}
	cli.AtFlag(c, &at)
	return c
}

func printResults(a *cli.App, results []*consolev1.AssertionResult) error {
	out := a.List("set", "assertion", "expected", "answer", "passed")
	for _, r := range results {
		o := r.GetOutcome()
		d := resultJSON{
			Set: r.GetSet(), Text: r.GetAssertion().GetText(), Expected: validationfile.Word(answers[r.GetAssertion().GetExpected()]),
			Missing: o.GetMissing(), Error: o.GetError(), Passed: o.GetPassed(),
		}
		if values := r.GetAssertion().GetContext(); values != nil {
			d.Context = cli.ValuesOf(values)
		}
		got := d.Error
		if o.GetAnswer() != consolev1.Answer_ANSWER_UNSPECIFIED {
			d.Answer = validationfile.Word(answers[o.GetAnswer()])
			got = d.Answer
			if len(d.Missing) > 0 {
				got += ": " + strings.Join(d.Missing, ", ") + " missing"
			}
		}
		if a.Format == "auto" && d.Passed {
			continue
		}
		text := fmt.Sprintf("%s: %s: expected %s, got %s", d.Set, d.Text, d.Expected, got)
		if err := out.Add(cli.Item{Text: text, Cells: []string{d.Set, d.Text, d.Expected, got, strconv.FormatBool(d.Passed)}, Value: d}); err != nil {
			return err
		}
	}
	return out.Close()
}

func assertionSaveCommand(a *cli.App) *cobra.Command {
	var description string
	c := &cobra.Command{
		Use:   "save NAME FILE",
		Short: "Save the expectations of a validation file or decision table as a set",
		Long: `Creates or replaces a set with the expected checks of a validation file (.yaml) or a
decision table (.csv). The schema and the relationships in the file are ignored.`,
		Example: "  pemba assertion save release checks.yaml",
		Args:    cli.ExactArgs(2, "NAME FILE"),
		RunE: func(c *cobra.Command, args []string) error {
			set, err := setOf(a, args[0], description, args[1])
			if err != nil {
				return err
			}
			return a.WithClient(c.Context(), func(cl *cli.Client) error {
				if _, err := cl.Assertions.SaveAssertions(c.Context(), &consolev1.SaveAssertionsRequest{Set: set}); err != nil {
					return err
				}
				a.Note("saved %d assertions as %s", len(set.Assertions), set.Name)
				return nil
			})
		},
	}
	c.Flags().StringVar(&description, "description", "", "description of the set")
	return c
}

// setOf reads a set from a file.
func setOf(a *cli.App, name, description, file string) (*consolev1.AssertionSet, error) {
	s := cli.NewValidationFile(file)
	if err := readValidationFile(s, validateFlags{tableAlone: true}); err != nil {
		return nil, err
	}
	for _, p := range s.Errors {
		a.Note("%s", p)
	}
	if len(s.Errors) > 0 {
		return nil, cli.ErrNegative
	}
	if len(s.Claims) == 0 {
		return nil, cli.Usagef("%s contains no check assertions", file)
	}
	set := &consolev1.AssertionSet{Name: name, Description: description}
	for _, claim := range s.Claims {
		to := &consolev1.Assertion{Text: fmt.Sprintf("%s#%s@%s", claim.Resource, claim.Permission, claim.Subject)}
		for answer, state := range answers {
			if state == claim.Want {
				to.Expected = answer
			}
		}
		var err error
		if to.Context, err = cli.StructOf(claim.Context); err != nil {
			return nil, fmt.Errorf("%s: %w", claim.At, err)
		}
		set.Assertions = append(set.Assertions, to)
	}
	return set, nil
}

func assertionDeleteCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "delete NAME",
		Short: "Delete a set of assertions, if it exists",
		Args:  cli.ExactArgs(1, "NAME"),
		RunE: func(c *cobra.Command, args []string) error {
			return a.WithClient(c.Context(), func(cl *cli.Client) error {
				_, err := cl.Assertions.DeleteAssertions(c.Context(), &consolev1.DeleteAssertionsRequest{Name: args[0]})
				return err
			})
		},
	}
}
