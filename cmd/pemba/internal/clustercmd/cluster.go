package clustercmd

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/server"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

func ClusterCommands(a *cli.App) *cobra.Command {
	return cli.Group("cluster", "Show and change the members of a cluster", `You can connect to any member: it forwards requests to the leader. join and drain apply
to the node that you connect to. Name a member by its id or an id prefix, or
by its name or raft address if that is unique.`,
		clusterStatusCommand(a),
		clusterMembersCommand(a),
		clusterJoinCommand(a),
		clusterRemoveCommand(a),
		clusterVoteCommand(a, "promote", "Promote a read replica to a voter", "voter",
			`Promotes a member immediately. (Autopilot promotes members that joined as voters after the
stabilization period.) A member that is unreachable, lagging or low on disk space is refused,
because it would increase the quorum size without helping to reach it.`,
			func(ctx context.Context, cl *cli.Client, id string) error {
				_, err := cl.Clusters.Promote(ctx, &pembav1.PromoteRequest{Id: id})
				return err
			}),
		clusterVoteCommand(a, "demote", "Demote a voter to a read replica", "read replica",
			`Turns a member into a read replica: it still serves, but has no vote. This is refused if the
remaining voters would have no healthy majority.`,
			func(ctx context.Context, cl *cli.Client, id string) error {
				_, err := cl.Clusters.Demote(ctx, &pembav1.DemoteRequest{Id: id})
				return err
			}),
		clusterTransferCommand(a),
		clusterDrainCommand(a),
		clusterAutopilotCommand(a),
		clusterRecoverCommand(a),
	)
}

// withCluster runs f with a client of a server: what a command does to a cluster
// cannot be done to a directory.
func withCluster(ctx context.Context, a *cli.App, f func(*cli.Client) error) error {
	t, err := a.Target()
	if err != nil {
		return err
	}
	if t.Dir != "" {
		return cli.Usagef("%s requires a running server, not a directory: pass --endpoint HOST:PORT", cli.Verb(a.Running))
	}
	return a.WithClient(ctx, f)
}

// member finds the member that a person names.
func member(ctx context.Context, c *cli.Client, word string) (*pembav1.Member, error) {
	status, err := c.Clusters.Status(ctx, &pembav1.StatusRequest{})
	if err != nil {
		return nil, err
	}
	return findMember(status.GetMembers(), word)
}

// minPrefix is how many characters of an id name a member.
const minPrefix = 4

// findMember looks for an id first, then for what names one member alone.
func findMember(members []*pembav1.Member, word string) (*pembav1.Member, error) {
	for _, fits := range []func(*pembav1.Member) bool{
		func(m *pembav1.Member) bool { return m.GetId() == word },
		func(m *pembav1.Member) bool { return word != "" && (m.GetName() == word || m.GetAddress() == word) },
		func(m *pembav1.Member) bool { return len(word) >= minPrefix && strings.HasPrefix(m.GetId(), word) },
	} {
		var found []*pembav1.Member
		for _, m := range members {
			if fits(m) {
				found = append(found, m)
			}
		}
		switch len(found) {
		case 0:
		case 1:
			return found[0], nil
		default:
			return nil, cli.Refusedf("%q matches several members: %s; specify an id", word, memberNames(found))
		}
	}
	if len(members) == 0 {
		return nil, cli.Refusedf("%q matches no member: the server has no cluster yet", word)
	}
	return nil, cli.Refusedf("%q matches no member; the members are %s", word, memberNames(members))
}

func memberNames(members []*pembav1.Member) string {
	var names []string
	for _, m := range members {
		names = append(names, memberName(m))
	}
	return strings.Join(names, ", ")
}

// memberName is what people are told of a member.
func memberName(m *pembav1.Member) string {
	if m.GetName() == "" {
		return m.GetId()
	}
	return m.GetId() + " (" + m.GetName() + ")"
}

// completeMember offers ids from the server for the first argument.
func completeMember(a *cli.App) cobra.CompletionFunc {
	return func(c *cobra.Command, before []string, prefix string) ([]string, cobra.ShellCompDirective) {
		if len(before) > 0 {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		var words []string
		ctx, cancel := context.WithTimeout(c.Context(), cli.CompletionTimeout)
		defer cancel()
		// An error has no place to go: the shell waits for words.
		_ = withCluster(ctx, a, func(cl *cli.Client) error {
			status, err := cl.Clusters.Status(ctx, &pembav1.StatusRequest{})
			for _, m := range status.GetMembers() {
				if strings.HasPrefix(m.GetId(), prefix) {
					words = append(words, m.GetId()+"\t"+strings.TrimSpace(m.GetName()+" "+memberRole(status, m)))
				}
			}
			return err
		})
		return words, cobra.ShellCompDirectiveNoFileComp
	}
}

// memberChangeJSON is what a change of a cluster answers with.
type memberChangeJSON struct {
	Member string `json:"member"` // id
	Done   string `json:"done"`
}

func printChange(a *cli.App, done string, m *pembav1.Member, text string) error {
	return a.One([]string{"member", "done"}, cli.Item{Text: text, Cells: []string{m.GetId(), done}, Value: memberChangeJSON{m.GetId(), done}})
}

// noteQuorum says what a change of a member's vote has made of the quorum, as soon as the
// server that is asked knows of it. The change is done, whether that is in time or not.
func noteQuorum(ctx context.Context, a *cli.App, cl *cli.Client, member string, votes bool) {
	ctx, cancel := context.WithTimeout(ctx, noteTimeout)
	defer cancel()
	for {
		s, err := cl.Clusters.Status(ctx, &pembav1.StatusRequest{})
		if err != nil {
			return
		}
		if votes == slices.ContainsFunc(s.GetMembers(), func(m *pembav1.Member) bool { return m.GetId() == member && m.GetVoter() }) {
			a.Note("quorum: %s", quorumText(s))
			return
		}
		select {
		case <-time.After(100 * time.Millisecond):
		case <-ctx.Done():
			return
		}
	}
}

// noteTimeout bounds what is asked only to say more.
const noteTimeout = 5 * time.Second

func clusterJoinCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "join ADDRESS…",
		Short: "Join a new node to a cluster",
		Long: `Makes the node that you connect to a member of a cluster. It must have been started with an
empty directory, and with --join or --bootstrap-expect, so that it has no cluster of its
own. An address is the raft address of a member, or dns:///NAME:PORT.`,
		Example: "  pemba cluster join 10.0.0.1:7000 --endpoint 10.0.0.4:50051",
		Args:    cli.MinArgs(1, "ADDRESS…"),
		RunE: func(c *cobra.Command, args []string) error {
			for _, address := range args {
				if err := server.CheckJoin(address); err != nil {
					return cli.Usagef("%s: %w", address, err)
				}
			}
			return withCluster(c.Context(), a, func(cl *cli.Client) error {
				r, err := cl.Clusters.Join(c.Context(), &pembav1.JoinRequest{Addresses: args})
				if err != nil {
					return err
				}
				text := "joined cluster " + r.GetCluster()
				if r.GetCluster() == "" {
					text = "added to the cluster; waiting for log replication (pemba cluster status)"
				}
				return a.One([]string{"cluster"}, cli.Item{
					Text: text, Cells: []string{r.GetCluster()}, Value: map[string]string{"cluster": r.GetCluster()},
				})
			})
		},
	}
}

func clusterRemoveCommand(a *cli.App) *cobra.Command {
	var force, yes bool
	c := &cobra.Command{
		Use:   "remove MEMBER",
		Short: "Remove a member from the cluster",
		Long: `Removes a member from the cluster. The member stops serving, and can only join again with
an empty directory. This is refused if the remaining members have no healthy majority.
--force with --yes overrides this check; writes then fail until enough members are
available.

Name a lost member by its id. An empty node at the same raft address replaces it
automatically, and the name then refers to that new member.`,
		Example: "  pemba cluster remove 5f3a9c0e7b21d846",
		Args:    cli.ExactArgs(1, "MEMBER"),
		RunE: func(c *cobra.Command, args []string) error {
			if force && !yes {
				return cli.Usagef("cluster remove --force can cause quorum loss, which blocks all writes: pass --yes as well to confirm")
			}
			return withCluster(c.Context(), a, func(cl *cli.Client) error {
				m, err := member(c.Context(), cl, args[0])
				if err != nil {
					return err
				}
				if _, err := cl.Clusters.Remove(c.Context(), &pembav1.RemoveRequest{Id: m.GetId(), Force: force}); err != nil {
					return err
				}
				noteQuorum(c.Context(), a, cl, m.GetId(), false)
				return printChange(a, "removed", m, "removed "+memberName(m))
			})
		},
		ValidArgsFunction: completeMember(a),
	}
	c.Flags().BoolVar(&force, "force", false, "even if the remaining members have no quorum")
	c.Flags().BoolVar(&yes, "yes", false, "confirm --force")
	return c
}

func clusterVoteCommand(a *cli.App, use, short, becomes, long string, do func(context.Context, *cli.Client, string) error) *cobra.Command {
	return &cobra.Command{
		Use: use + " MEMBER", Short: short, Long: long,
		Args: cli.ExactArgs(1, "MEMBER"),
		RunE: func(c *cobra.Command, args []string) error {
			return withCluster(c.Context(), a, func(cl *cli.Client) error {
				m, err := member(c.Context(), cl, args[0])
				if err != nil {
					return err
				}
				if err := do(c.Context(), cl, m.GetId()); err != nil {
					return err
				}
				noteQuorum(c.Context(), a, cl, m.GetId(), becomes == "voter")
				return printChange(a, use+"d", m, memberName(m)+" is a "+becomes)
			})
		},
		ValidArgsFunction: completeMember(a),
	}
}

func clusterTransferCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "transfer-leader [MEMBER]",
		Short: "Transfer leadership to another voter",
		Long:  `Transfers leadership to the named voter, or to the one that is most up to date.`,
		Args:  cli.RangeArgs(0, 1, "[MEMBER]"),
		RunE: func(c *cobra.Command, args []string) error {
			return withCluster(c.Context(), a, func(cl *cli.Client) error {
				to := &pembav1.Member{}
				if len(args) > 0 {
					var err error
					if to, err = member(c.Context(), cl, args[0]); err != nil {
						return err
					}
				}
				r, err := cl.Clusters.TransferLeader(c.Context(), &pembav1.TransferLeaderRequest{OptionalId: to.GetId()})
				if err != nil {
					return err
				}
				if r.GetLeader() == "" {
					return printChange(a, "transferred", &pembav1.Member{}, "leadership was transferred; the new leader is not known yet (pemba cluster status)")
				}
				leader := &pembav1.Member{Id: r.GetLeader()}
				if known, err := member(c.Context(), cl, leader.GetId()); err == nil { // it is done, whether the name is known or not
					leader = known
				}
				return printChange(a, "transferred", leader, "the leader is "+memberName(leader))
			})
		},
		ValidArgsFunction: completeMember(a),
	}
}

func clusterDrainCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "drain [MEMBER]",
		Short: "Drain the connected node before shutdown",
		Long: `The node that you connect to becomes not ready, ends its watches and transfers leadership,
but still serves requests. Then stop it; a restart ends the draining. If you name a MEMBER, any
other node refuses. (SIGTERM drains a node too.)`,
		Example: "  pemba cluster drain --endpoint 10.0.0.3:50051",
		Args:    cli.RangeArgs(0, 1, "[MEMBER]"),
		RunE: func(c *cobra.Command, args []string) error {
			return withCluster(c.Context(), a, func(cl *cli.Client) error {
				var id string
				if len(args) > 0 {
					m, err := member(c.Context(), cl, args[0])
					if err != nil {
						return err
					}
					id = m.GetId()
				}
				r, err := cl.Clusters.Drain(c.Context(), &pembav1.DrainRequest{OptionalId: id})
				if err != nil {
					return err
				}
				m := &pembav1.Member{Id: r.GetId()}
				return printChange(a, "drained", m, memberName(m)+" is draining: it is not ready and not the leader; stop it once its clients have disconnected")
			})
		},
		ValidArgsFunction: completeMember(a),
	}
}

// autopilotJSON are the settings of the autopilot.
type autopilotJSON struct {
	CleanupDeadAfter string `json:"cleanupDeadAfter"` // "off" or a duration
	MinQuorum        uint32 `json:"minQuorum"`
	Stabilization    string `json:"stabilization"`
	MaxTrailing      uint64 `json:"maxTrailing"`
	MaxLastContact   string `json:"maxLastContact"`
}

func autopilotData(p *pembav1.Autopilot) autopilotJSON {
	d := autopilotJSON{
		CleanupDeadAfter: "off", MinQuorum: p.GetMinQuorum(), Stabilization: p.GetStabilization().AsDuration().String(),
		MaxTrailing: p.GetMaxTrailing(), MaxLastContact: p.GetMaxLastContact().AsDuration().String(),
	}
	if after := p.GetCleanupDeadAfter().AsDuration(); after > 0 {
		d.CleanupDeadAfter = after.String()
	}
	return d
}

func (d autopilotJSON) text() string {
	return fmt.Sprintf("dead members    %s\nminimum quorum  %d voters\nstabilization   %s\nmax trailing    %d entries\nmax contact     %s",
		map[bool]string{true: "are never removed", false: "are removed after " + d.CleanupDeadAfter}[d.CleanupDeadAfter == "off"],
		d.MinQuorum, d.Stabilization, d.MaxTrailing, d.MaxLastContact)
}

func clusterAutopilotCommand(a *cli.App) *cobra.Command {
	var dead, stabilization, contact time.Duration
	var quorum uint32
	var trailing uint64
	c := &cobra.Command{
		Use:   "autopilot",
		Short: "Show or change the autopilot settings",
		Long: `Prints the settings of the autopilot, after changing those that are given as flags. A new
member is promoted after it has been healthy for --stabilization. With
--cleanup-dead-after, a member that has been unreachable for that long is removed, as long as
--min-quorum voters remain and a majority is healthy.`,
		Example: "  pemba cluster autopilot --cleanup-dead-after 1h",
		Args:    cli.ExactArgs(0, ""),
		RunE: func(c *cobra.Command, _ []string) error {
			return withCluster(c.Context(), a, func(cl *cli.Client) error {
				r, err := cl.Clusters.GetAutopilot(c.Context(), &pembav1.GetAutopilotRequest{})
				if err != nil {
					return err
				}
				p := r.GetAutopilot()
				changed := false
				for flag, set := range map[string]func(){
					"cleanup-dead-after": func() { p.CleanupDeadAfter = durationpb.New(dead) },
					"min-quorum":         func() { p.MinQuorum = quorum },
					"stabilization":      func() { p.Stabilization = durationpb.New(stabilization) },
					"max-trailing":       func() { p.MaxTrailing = trailing },
					"max-last-contact":   func() { p.MaxLastContact = durationpb.New(contact) },
				} {
					if c.Flags().Changed(flag) {
						set()
						changed = true
					}
				}
				if changed {
					r, err := cl.Clusters.SetAutopilot(c.Context(), &pembav1.SetAutopilotRequest{Autopilot: p})
					if err != nil {
						return err
					}
					p = r.GetAutopilot()
				}
				return printAutopilot(a, autopilotData(p))
			})
		},
	}
	c.Flags().DurationVar(&dead, "cleanup-dead-after", 0, "remove a member that has been unreachable for this long, at least 5m; 0: never")
	c.Flags().Uint32Var(&quorum, "min-quorum", 0, "minimum number of voters after an automatic removal; 0: the default, 3")
	c.Flags().DurationVar(&stabilization, "stabilization", 0, "how long a member must be healthy before it votes; 0: the default, 10s")
	c.Flags().Uint64Var(&trailing, "max-trailing", 0, "maximum replication lag of a healthy member, in log entries; 0: the default, 250")
	c.Flags().DurationVar(&contact, "max-last-contact", 0, "maximum time since a healthy member's last contact with the leader; 0: the default, 2s")
	return c
}

func printAutopilot(a *cli.App, d autopilotJSON) error {
	return a.One([]string{"cleanup_dead_after", "min_quorum", "stabilization", "max_trailing", "max_last_contact"}, cli.Item{
		Text:  d.text(),
		Cells: []string{d.CleanupDeadAfter, fmt.Sprint(d.MinQuorum), d.Stabilization, fmt.Sprint(d.MaxTrailing), d.MaxLastContact},
		Value: d,
	})
}

// sortedMembers are the members as people look for them: by name, then by id.
func sortedMembers(members []*pembav1.Member) []*pembav1.Member {
	sorted := slices.Clone(members)
	slices.SortStableFunc(sorted, func(x, y *pembav1.Member) int { return strings.Compare(x.GetName(), y.GetName()) })
	return sorted
}
