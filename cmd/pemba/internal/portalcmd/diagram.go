package portalcmd

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/format/xmlfile"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

func DiagramCommands(a *cli.App) *cobra.Command {
	c := cli.Group("diagram", "Manage the diagrams of models", "Name a diagram by its id, and a model by its name or id.",
		diagramListCommand(a), diagramCreateCommand(a), diagramShowCommand(a), diagramSaveCommand(a), diagramCommentCommand(a),
		diagramCommentsCommand(a), diagramAudienceCommand(a), diagramMatrixCommand(a), diagramProcessesCommand(a), diagramPublishedCommand(a),
		diagramForceCommand(a))
	for _, step := range []struct {
		use, short, done string
		call             func(p *Client, ctx context.Context, id string) (*portalv1.Written, error)
	}{
		{"check-out", "Lock a diagram so that only you can save it", "checked out", func(p *Client, ctx context.Context, id string) (*portalv1.Written, error) {
			return p.Diagrams.CheckOut(ctx, &portalv1.CheckOutRequest{Id: id})
		}},
		{"check-in", "Release your lock on a diagram", "checked in", func(p *Client, ctx context.Context, id string) (*portalv1.Written, error) {
			return p.Diagrams.CheckIn(ctx, &portalv1.CheckInRequest{Id: id})
		}},
		{"work-offline", "Lock a diagram to work on it offline", "checked out for work offline", func(p *Client, ctx context.Context, id string) (*portalv1.Written, error) {
			return p.Diagrams.WorkOffline(ctx, &portalv1.WorkOfflineRequest{Id: id})
		}},
		{"publish", "Publish a diagram to all users of the subscription", "published", func(p *Client, ctx context.Context, id string) (*portalv1.Written, error) {
			return p.Diagrams.Publish(ctx, &portalv1.PublishRequest{Id: id})
		}},
		{"unpublish", "Revert a published diagram to a draft", "unpublished", func(p *Client, ctx context.Context, id string) (*portalv1.Written, error) {
			return p.Diagrams.Unpublish(ctx, &portalv1.UnpublishRequest{Id: id})
		}},
		{"delete", "Delete a diagram", "deleted", func(p *Client, ctx context.Context, id string) (*portalv1.Written, error) {
			return p.Diagrams.DeleteDiagram(ctx, &portalv1.DeleteDiagramRequest{Id: id})
		}},
	} {
		c.AddCommand(ask(a, step.use+" DIAGRAM", step.short, "", cli.ExactArgs(1, "DIAGRAM"), func(ctx context.Context, p *Client, args []string) error {
			w, err := step.call(p, ctx, args[0])
			if err != nil {
				return err
			}
			return did(p.App, w, "%s: %s", args[0], step.done)
		}))
	}
	return c
}

func diagramForceCommand(a *cli.App) *cobra.Command {
	var release bool
	c := ask(a, "force-check-in DIAGRAM", "Take over or release a lock that another user holds", "", cli.ExactArgs(1, "DIAGRAM"),
		func(ctx context.Context, p *Client, args []string) error {
			w, err := p.Diagrams.ForceCheckIn(ctx, &portalv1.ForceCheckInRequest{Id: args[0], Release: release})
			switch {
			case err != nil:
				return err
			case release:
				return did(p.App, w, "%s: checked in", args[0])
			}
			return did(p.App, w, "%s: the lock is yours", args[0])
		})
	c.Flags().BoolVar(&release, "release", false, "check the diagram in, so that any editor can check it out")
	return c
}

var diagramColumns = []string{"name", "state", "checked out by", "changed", "id"}

func diagramRow(d *portalv1.Diagram) row {
	state := "draft"
	if d.GetPublished() {
		state = "published"
	}
	return row{d, []string{d.GetName(), state, personWords(d.GetCheckedOutBy()), when(d.GetChangedAt()), d.GetId()}}
}

func diagramRows(r *portalv1.ListDiagramsResponse) []row {
	var out []row
	for _, d := range r.GetDiagrams() {
		out = append(out, diagramRow(d))
	}
	return out
}

func diagramListCommand(a *cli.App) *cobra.Command {
	var f paged
	var search, state string
	c := onWorkspace(a, "list", "List the diagrams of a model that you may view", "", func(ctx context.Context, p *Client, id, _ string) error {
		all, err := pages(p.App, &f, func(page *portalv1.Paging) ([]row, *portalv1.Page, error) {
			r, err := p.Diagrams.ListDiagrams(ctx, &portalv1.ListDiagramsRequest{WorkspaceId: id, Paging: page, Search: search, State: state})
			return diagramRows(r), r.GetPage(), err
		})
		if err != nil {
			return err
		}
		return printRows(p.App, diagramColumns, all)
	})
	f.declare(c)
	c.Flags().StringVar(&search, "search", "", "only those whose name contains this")
	c.Flags().StringVar(&state, "state", "", "only draft or published")
	cli.Complete(c, "state", "draft", "published")
	return c
}

func diagramPublishedCommand(a *cli.App) *cobra.Command {
	var f paged
	var order string
	c := ask(a, "published [TEXT]", "List the published diagrams of all models", "Every user of the subscription can see them, with or without a role on the model.", cli.RangeArgs(0, 1, "at most TEXT"),
		func(ctx context.Context, p *Client, args []string) error {
			all, err := pages(p.App, &f, func(page *portalv1.Paging) ([]row, *portalv1.Page, error) {
				r, err := p.Diagrams.ListPublishedDiagrams(ctx, &portalv1.ListPublishedDiagramsRequest{Paging: page, Search: strings.Join(args, ""), Order: order})
				var out []row
				for _, d := range r.GetDiagrams() {
					out = append(out, row{d, []string{d.GetName(), d.GetWorkspaceName(), when(d.GetChangedAt()), d.GetId()}})
				}
				return out, r.GetPage(), err
			})
			if err != nil {
				return err
			}
			return printRows(p.App, []string{"name", "model", "changed", "id"}, all)
		})
	f.declare(c)
	c.Flags().StringVar(&order, "order", "name", "name or changed; a leading - reverses the order")
	return c
}

func diagramProcessesCommand(a *cli.App) *cobra.Command {
	var f paged
	c := ask(a, "my-processes", "List the published diagrams that name you", "", cli.ExactArgs(0, ""), func(ctx context.Context, p *Client, _ []string) error {
		all, err := pages(p.App, &f, func(page *portalv1.Paging) ([]row, *portalv1.Page, error) {
			r, err := p.Diagrams.ListMyProcesses(ctx, &portalv1.ListMyProcessesRequest{Paging: page})
			return diagramRows(r), r.GetPage(), err
		})
		if err != nil {
			return err
		}
		return printRows(p.App, diagramColumns, all)
	})
	f.declare(c)
	return c
}

// maxDiagram is the server's limit. Far above it, the server could only report that the
// message is too large.
const maxDiagram = 2 << 20

// readDiagram reads a file so that it can be reproduced byte for byte.
func readDiagram(a *cli.App, name string) (text, encoding string, err error) {
	var file []byte
	if name == cli.StdinName {
		file, err = io.ReadAll(a.Stdin)
	} else {
		file, err = os.ReadFile(name)
	}
	if err != nil {
		return "", "", err
	}
	if len(file) > maxDiagram {
		return "", "", fmt.Errorf("%s has %d bytes; at most %d (2 MiB) are allowed: split the diagram", name, len(file), maxDiagram)
	}
	if text, encoding, err = xmlfile.Decode(file); err != nil {
		return "", "", fmt.Errorf("%s: %w", name, err)
	}
	return text, encoding, nil
}

func diagramCreateCommand(a *cli.App) *cobra.Command {
	return ask(a, "create MODEL NAME [FILE]", "Create a diagram", "Reads the content from FILE; - is stdin.", cli.RangeArgs(2, 3, "MODEL NAME [FILE]"),
		func(ctx context.Context, p *Client, args []string) error {
			id, err := p.workspace(ctx, args[0])
			if err != nil {
				return err
			}
			r := &portalv1.CreateDiagramRequest{WorkspaceId: id, Name: args[1]}
			if len(args) == 3 {
				r.Content, r.Encoding, err = readDiagram(a, args[2])
				if err != nil {
					return err
				}
			}
			made, err := p.Diagrams.CreateDiagram(ctx, r)
			if err != nil {
				return err
			}
			return facts(p.App, made.GetDiagram(), []string{"diagram"}, made.GetDiagram().GetId())
		})
}

func diagramShowCommand(a *cli.App) *cobra.Command {
	var content bool
	c := ask(a, "show DIAGRAM", "Show a diagram and what you may do with it", "", cli.ExactArgs(1, "DIAGRAM"), func(ctx context.Context, p *Client, args []string) error {
		r, err := p.Diagrams.GetDiagram(ctx, &portalv1.GetDiagramRequest{Id: args[0]})
		if err != nil {
			return err
		}
		if content {
			file, err := xmlfile.Encode(r.GetContent(), r.GetEncoding())
			if err == nil {
				_, err = p.Stdout.Write(file)
			}
			return err
		}
		d := r.GetDiagram()
		var audience []string
		for _, m := range d.GetAudience() {
			audience = append(audience, memberWords(m))
		}
		cells := diagramRow(d).cells
		return facts(p.App, r, []string{"id", "name", "model", "state", "checked out by", "audience", "you may", "changed"},
			d.GetId(), d.GetName(), d.GetWorkspaceName(), cells[1], cells[2], strings.Join(audience, ", "), strings.Join(d.GetAllowed(), " "), cells[3])
	})
	c.Flags().BoolVar(&content, "content", false, "print only the content")
	return c
}

func diagramSaveCommand(a *cli.App) *cobra.Command {
	return ask(a, "save DIAGRAM FILE", "Save the content of a diagram that you have checked out", "Reads the content from FILE; - is stdin.", cli.ExactArgs(2, "DIAGRAM FILE"),
		func(ctx context.Context, p *Client, args []string) error {
			text, encoding, err := readDiagram(a, args[1])
			if err != nil {
				return err
			}
			r, err := p.Diagrams.Save(ctx, &portalv1.SaveRequest{Id: args[0], Content: text, Encoding: encoding})
			if err != nil {
				return err
			}
			return did(p.App, &portalv1.Written{WrittenAt: r.GetWrittenAt(), Audit: r.GetAudit()}, "saved %s", args[0])
		})
}

func diagramCommentCommand(a *cli.App) *cobra.Command {
	return ask(a, "comment DIAGRAM TEXT", "Comment on a diagram", "", cli.ExactArgs(2, "DIAGRAM TEXT"), func(ctx context.Context, p *Client, args []string) error {
		r, err := p.Diagrams.AddComment(ctx, &portalv1.AddCommentRequest{Id: args[0], Text: args[1]})
		if err != nil {
			return err
		}
		return facts(p.App, r.GetComment(), []string{"comment"}, r.GetComment().GetId())
	})
}

func diagramCommentsCommand(a *cli.App) *cobra.Command {
	var f paged
	c := ask(a, "comments DIAGRAM", "List comments, oldest first", "", cli.ExactArgs(1, "DIAGRAM"), func(ctx context.Context, p *Client, args []string) error {
		all, err := pages(p.App, &f, func(page *portalv1.Paging) ([]row, *portalv1.Page, error) {
			r, err := p.Diagrams.ListComments(ctx, &portalv1.ListCommentsRequest{Id: args[0], Paging: page})
			var out []row
			for _, m := range r.GetComments() {
				out = append(out, row{m, []string{when(m.GetCreatedAt()), personWords(m.GetAuthor()), m.GetText()}})
			}
			return out, r.GetPage(), err
		})
		if err != nil {
			return err
		}
		return printRows(p.App, []string{"time", "who", "text"}, all)
	})
	f.declare(c)
	return c
}

func diagramAudienceCommand(a *cli.App) *cobra.Command {
	return ask(a, "audience DIAGRAM [WHO...]", "Replace the people and groups named in a process", "Without WHO, the list becomes empty.", cli.MinArgs(1, "DIAGRAM [WHO...]"),
		func(ctx context.Context, p *Client, args []string) error {
			d, err := p.Diagrams.GetDiagram(ctx, &portalv1.GetDiagramRequest{Id: args[0]})
			if err != nil {
				return err
			}
			r := &portalv1.SetAudienceRequest{Id: args[0]}
			for _, word := range args[1:] {
				found, err := p.Workspaces.SearchCandidates(ctx, &portalv1.SearchCandidatesRequest{Id: d.GetDiagram().GetWorkspaceId(), Search: word, Limit: most})
				if err != nil {
					return err
				}
				m, err := pickMember(word, inSubscription, found.GetMembers())
				if err != nil {
					return err
				}
				r.Members = append(r.Members, m)
			}
			w, err := p.Diagrams.SetAudience(ctx, r)
			if err != nil {
				return err
			}
			return did(p.App, w, "%s names %d", args[0], len(r.Members))
		})
}

func diagramMatrixCommand(a *cli.App) *cobra.Command {
	var f paged
	var diagram, user string
	c := onWorkspace(a, "matrix", "Show what a person may do on each diagram, or each person on one", "Pass --user or --diagram.", func(ctx context.Context, p *Client, id, _ string) error {
		if (diagram == "") == (user == "") {
			return cli.Usagef("pass --user, or --diagram")
		}
		r := &portalv1.GetPermissionMatrixRequest{WorkspaceId: id, DiagramId: diagram}
		if user != "" {
			m, _, err := p.holder(ctx, id, user)
			if err != nil {
				return err
			}
			r.UserId = m.GetUser()
		}
		var columns []string
		all, err := pages(p.App, &f, func(page *portalv1.Paging) ([]row, *portalv1.Page, error) {
			r.Paging = page
			got, err := p.Diagrams.GetPermissionMatrix(ctx, r)
			columns = append([]string{"name"}, got.GetPermissions()...)
			var out []row
			for _, m := range got.GetRows() {
				cells := []string{m.GetName()}
				for _, holds := range m.GetHolds() {
					cells = append(cells, yesNo(holds))
				}
				out = append(out, row{m, cells})
			}
			return out, got.GetPage(), err
		})
		if err != nil {
			return err
		}
		return printRows(p.App, columns, all)
	})
	f.declare(c)
	c.Flags().StringVar(&diagram, "diagram", "", "id of a diagram: one row per person")
	c.Flags().StringVar(&user, "user", "", "user with a role on the model: one row per diagram")
	return c
}
