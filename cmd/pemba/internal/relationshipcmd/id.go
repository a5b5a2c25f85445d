package relationshipcmd

import (
	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/protocol/objectid"
)

// IDCommands converts between arbitrary text and object ids, as the clients do.
func IDCommands(a *cli.App) *cobra.Command {
	encode := &cobra.Command{
		Use:   "encode TEXT...",
		Short: "Print the object id for an email address or other text",
		Long: `Prints the id under which the clients, AuthZEN, sources and sync store a text. Text that
is already a valid id stays unchanged.`,
		Example: "  pemba id encode bo@example.com\n  pemba check document:plan view \"user:$(pemba id encode bo@example.com)\"",
		Args:    cli.MinArgs(1, "TEXT..."),
		RunE: func(_ *cobra.Command, args []string) error {
			return printIDs(a, args, func(text string) (idJSON, string, error) {
				id := objectid.ID.Encode(text)
				if text == "" {
					return idJSON{}, "", cli.Usagef("empty text has no id")
				}
				if err := engine.CheckObjectID(id); err != nil {
					return idJSON{}, "", cli.Usagef("the encoded form of %.60q is not an id: %w", text, err)
				}
				return idJSON{Text: text, ID: id}, id, nil
			})
		},
	}
	decode := &cobra.Command{
		Use:     "decode ID...",
		Short:   "Print the text of an encoded object id",
		Long:    "An id that is not encoded stays unchanged.",
		Example: "  pemba id decode =_bo=40example=2ecom",
		Args:    cli.MinArgs(1, "ID..."),
		RunE: func(_ *cobra.Command, args []string) error {
			return printIDs(a, args, func(id string) (idJSON, string, error) {
				if err := engine.CheckObjectID(id); err != nil {
					return idJSON{}, "", cli.Usagef("%.60q is not an id; give it without its type, such as =_bo=40example=2ecom", id)
				}
				text := objectid.ID.Decode(id)
				return idJSON{Text: text, ID: id}, text, nil
			})
		},
	}
	return cli.Group("id", "Encode and decode object ids", "", encode, decode)
}

type idJSON struct {
	Text string `json:"text"`
	ID   string `json:"id"`
}

// printIDs prints nothing unless all inputs are valid. convert also returns the line for people.
func printIDs(a *cli.App, inputs []string, convert func(string) (idJSON, string, error)) error {
	items := make([]cli.Item, len(inputs))
	for i, input := range inputs {
		pair, line, err := convert(input)
		if err != nil {
			return err
		}
		items[i] = cli.Item{Text: line, Cells: []string{pair.Text, pair.ID}, Value: pair}
	}
	p := a.List("text", "id")
	for _, item := range items {
		if err := p.Add(item); err != nil {
			return err
		}
	}
	return p.Close()
}
