package clustercmd

import (
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// statusJSON is a cluster, as data.
type statusJSON struct {
	Node             string         `json:"node"`                 // that answered
	NotServing       string         `json:"notServing,omitempty"` // why it serves nothing
	Cluster          string         `json:"cluster"`              // "" while it has none
	Epoch            uint64         `json:"epoch"`
	Timeline         string         `json:"history,omitempty"`
	Version          uint32         `json:"version"`
	Leader           string         `json:"leader"`
	Quorum           uint32         `json:"quorum"`
	QuorumLost       bool           `json:"quorumLost,omitempty"` // fewer voters answer than must agree
	FailureTolerance uint32         `json:"failureTolerance"`
	Members          []memberJSON   `json:"members"`
	Autopilot        autopilotJSON  `json:"autopilot"`
	Strangers        []strangerJSON `json:"strangers,omitempty"` // nodes of another cluster, or of another epoch of this one

	Suspensions        []suspensionJSON `json:"suspensions,omitempty"`
	OmittedSuspensions uint32           `json:"omittedSuspensions,omitempty"` // further suspended stores

	StaleCopies []string `json:"staleCopies,omitempty"` // sources and imports that make checks fail
	Notes       []string `json:"notes,omitempty"`       // what production lacks, and copies that lag; not faults
}

// suspensionJSON is a suspension, as data.
type suspensionJSON struct {
	Cause       string   `json:"cause"` // change, import or restore
	Operation   string   `json:"operation,omitempty"`
	Store       string   `json:"store,omitempty"`       // "" for the main schema
	Permissions []string `json:"permissions,omitempty"` // empty for all
	Description string   `json:"description"`
	Remedy      string   `json:"remedy"`
}

func suspensionData(s *pembav1.Suspension) suspensionJSON {
	return suspensionJSON{
		Cause: strings.ToLower(strings.TrimPrefix(s.GetCause().String(), "CAUSE_")), Operation: s.GetOperation(),
		Store: s.GetStoreId(), Permissions: s.GetPermissions(), Description: s.GetDescription(), Remedy: s.GetRemedy(),
	}
}

// suspensionLines are the warnings of the text form.
func suspensionLines(s *pembav1.StatusResponse) []string {
	const most = 10
	all := s.GetSuspensions()
	shown := all[:min(len(all), most)]
	var lines []string
	for _, one := range shown {
		lines = append(lines, "warning  "+cli.SuspensionText(one))
	}
	if rest := len(all) - len(shown) + int(s.GetOmittedSuspensions()); rest > 0 {
		lines = append(lines, fmt.Sprintf("warning  further suspended stores: %d; see `pemba openfga store list`", rest))
	}
	return lines
}

// staleLines name the sources and imports that make checks fail.
func staleLines(s *pembav1.StatusResponse) []string {
	var lines []string
	for _, text := range s.GetStaleCopies() {
		lines = append(lines, "warning  "+text)
	}
	return lines
}

// reloadLines name the members that serve with an earlier key file or earlier TLS files.
func reloadLines(members []*pembav1.Member) []string {
	var lines []string
	for _, m := range members {
		if w := m.GetReloadWarning(); w != "" {
			lines = append(lines, fmt.Sprintf("warning  %s: %s", memberName(m), w))
		}
	}
	return lines
}

// keyLines name the members whose keys differ from those of others.
func keyLines(members []*pembav1.Member) []string {
	var lines []string
	for _, m := range members {
		if w := m.GetKeysWarning(); w != "" {
			lines = append(lines, fmt.Sprintf("warning  %s: %s", memberName(m), w))
		}
	}
	return lines
}

// noteLines say what production lacks. That can be intended, so it does not affect --exit-status.
func noteLines(s *pembav1.StatusResponse) []string {
	var lines []string
	for _, note := range s.GetNotes() {
		lines = append(lines, "note     "+note)
	}
	return lines
}

// diskLines name the members whose compactions are short of space. Such a member still does all
// that it is asked, so this does not affect --exit-status.
func diskLines(members []*pembav1.Member) []string {
	var lines []string
	for _, m := range members {
		if w := m.GetDiskWarning(); w != "" {
			lines = append(lines, fmt.Sprintf("warning  the disk of %s is low on space: %s", memberName(m), w))
		}
	}
	return lines
}

// strangerJSON is a node that does not belong to the cluster as it is, as data.
type strangerJSON struct {
	ID       string `json:"id"`
	Name     string `json:"name,omitempty"`
	Raft     string `json:"raft"`
	Cluster  string `json:"cluster"`
	Epoch    uint64 `json:"epoch"`
	Timeline string `json:"history,omitempty"`
	Leader   string `json:"leader,omitempty"`
	Stopped  bool   `json:"stopped,omitempty"`
}

// memberJSON is a member, as data. What is not known is missing.
type memberJSON struct {
	ID      string            `json:"id"`
	Name    string            `json:"name,omitempty"`
	Role    string            `json:"role"`   // leader, voter, read replica or empty node
	Health  string            `json:"health"` // ok, or what is wrong
	Healthy bool              `json:"healthy"`
	Raft    string            `json:"raft"`
	Serves  map[string]string `json:"serves,omitempty"`

	Term               uint64   `json:"term,omitempty"`
	Behind             uint64   `json:"behind"` // entries of the log
	LastContactSeconds *float64 `json:"lastContactSeconds,omitempty"`
	ClockSkewSeconds   *float64 `json:"clockSkewSeconds,omitempty"`
	ClockWarning       string   `json:"clockWarning,omitempty"`
	GraphWarning       string   `json:"graphWarning,omitempty"`
	BackupWarning      string   `json:"backupWarning,omitempty"`
	ReloadWarning      string   `json:"reloadWarning,omitempty"`
	KeysWarning        string   `json:"keysWarning,omitempty"`
	DiskWarning        string   `json:"diskWarning,omitempty"`
	RoundTripSeconds   *float64 `json:"roundTripSeconds,omitempty"`
	LogWriteSeconds    *float64 `json:"logWriteSeconds,omitempty"`

	Oldest     uint64 `json:"oldest,omitempty"` // revision that it can read
	Newest     uint64 `json:"newest,omitempty"`
	Applied    uint64 `json:"applied,omitempty"`
	LastIndex  uint64 `json:"lastIndex,omitempty"`
	Snapshot   uint64 `json:"snapshot,omitempty"`
	FreeBytes  uint64 `json:"freeBytes,omitempty"`
	TotalBytes uint64 `json:"totalBytes,omitempty"`
	NearlyFull bool   `json:"nearlyFull,omitempty"`

	LowOnMemory bool `json:"lowOnMemory,omitempty"`
	AwaitsVote  bool `json:"awaitsVote,omitempty"`

	Build      string `json:"build,omitempty"`
	MinVersion uint32 `json:"minVersion,omitempty"`
	MaxVersion uint32 `json:"maxVersion,omitempty"`
	Since      string `json:"since,omitempty"`

	VersionLimit        uint32               `json:"versionLimit,omitempty"`
	CertificateExpiries map[string]time.Time `json:"certificateExpiries,omitempty"`
}

func memberRole(s *pembav1.StatusResponse, m *pembav1.Member) string {
	switch {
	case m.GetLeader():
		return "leader"
	case m.GetVoter():
		return "voter"
	case s.GetCluster() == "" && s.GetQuorum() == 0: // it waits to bootstrap, to join or for a restore
		return "empty node"
	}
	return "read replica"
}

// inService is false for a drained member too. It still replicates and votes, which is what the
// API calls healthy, but it is not ready until it restarts.
func inService(m *pembav1.Member) bool { return m.GetHealthy() && !m.GetDraining() }

// memberHealth is one word or a sentence.
func memberHealth(m *pembav1.Member) string {
	reason := m.GetReason()
	switch {
	case !m.GetReachable():
		if reason == "" {
			return "unreachable"
		}
		return "unreachable: " + reason
	case m.GetStopped():
		return strings.TrimSuffix("stopped: "+reason, ": ")
	case m.GetDraining():
		return "draining"
	case !m.GetHealthy():
		return strings.TrimSuffix("unhealthy: "+reason, ": ")
	case certificateExpired(m):
		return "certificate expired"
	case m.GetReloadWarning() != "":
		return "reload failed"
	case m.GetNearlyFull():
		return "disk nearly full"
	case m.GetBackupWarning() != "":
		return "backup failing"
	case m.GetLowOnMemory():
		return "low on memory"
	case m.GetKeysWarning() != "": // last, so that it hides no other fault during a rolling change of keys
		return "keys differ"
	}
	return "ok"
}

func memberData(s *pembav1.StatusResponse, m *pembav1.Member) memberJSON {
	d := memberJSON{
		ID: m.GetId(), Name: m.GetName(), Role: memberRole(s, m), Health: memberHealth(m), Healthy: inService(m),
		Raft: m.GetAddress(), Serves: m.GetServes(), Term: m.GetTerm(), Behind: m.GetLag(), ClockWarning: m.GetClockWarning(), GraphWarning: m.GetGraphWarning(),
		Oldest: m.GetFloor(), Newest: m.GetHead(), Applied: m.GetApplied(), LastIndex: m.GetLastIndex(), Snapshot: m.GetSnapshot(),
		FreeBytes: m.GetFreeBytes(), TotalBytes: m.GetTotalBytes(), NearlyFull: m.GetNearlyFull(), LowOnMemory: m.GetLowOnMemory(),
		Build: m.GetBuild(), MinVersion: m.GetMinVersion(), MaxVersion: m.GetMaxVersion(),
		VersionLimit: m.GetVersionLimit(), CertificateExpiries: certificateExpiries(m), BackupWarning: m.GetBackupWarning(),
		ReloadWarning: m.GetReloadWarning(), KeysWarning: m.GetKeysWarning(), DiskWarning: m.GetDiskWarning(), AwaitsVote: m.GetAwaitsVote(),
	}
	if c := m.GetLastContact(); c != nil {
		d.LastContactSeconds = new(c.AsDuration().Seconds())
	}
	if c := m.GetClockSkew(); c != nil {
		d.ClockSkewSeconds = new(c.AsDuration().Seconds())
	}
	if c := m.GetRoundTrip(); c != nil {
		d.RoundTripSeconds = new(c.AsDuration().Seconds())
	}
	if w := m.GetLogWrite(); w != nil {
		d.LogWriteSeconds = new(w.AsDuration().Seconds())
	}
	if since := m.GetSince(); since != nil {
		d.Since = since.AsTime().UTC().Format(time.RFC3339)
	}
	return d
}

func statusData(s *pembav1.StatusResponse) statusJSON {
	d := statusJSON{
		Node: s.GetNode(), NotServing: s.GetNotServing(), Cluster: s.GetCluster(), Epoch: s.GetEpoch(), Timeline: s.GetHistory(), Version: s.GetVersion(), Leader: s.GetLeader(),
		Quorum: s.GetQuorum(), FailureTolerance: s.GetFailureTolerance(), Members: []memberJSON{}, Autopilot: autopilotData(s.GetAutopilot()),
	}
	for _, m := range sortedMembers(s.GetMembers()) {
		d.Members = append(d.Members, memberData(s, m))
	}
	voters, answer := countVoters(s)
	d.QuorumLost = voters > 0 && answer < int(s.GetQuorum())
	for _, x := range s.GetStrangers() {
		d.Strangers = append(d.Strangers, strangerJSON{x.GetId(), x.GetName(), x.GetAddress(), x.GetCluster(), x.GetEpoch(), x.GetHistory(), x.GetLeader(), x.GetStopped()})
	}
	for _, one := range s.GetSuspensions() {
		d.Suspensions = append(d.Suspensions, suspensionData(one))
	}
	d.OmittedSuspensions = s.GetOmittedSuspensions()
	d.StaleCopies = s.GetStaleCopies()
	d.Notes = s.GetNotes()
	return d
}

// statusColumns are those of a member in `cluster status`.
var statusColumns = []string{"member", "name", "role", "health", "term", "behind", "contact", "clock", "log_write", "oldest", "newest", "disk_free", "build", "raft"}

// statusCells are a member's. people says for whom: they read units, programs
// numbers.
func statusCells(s *pembav1.StatusResponse, m *pembav1.Member, people bool) []string {
	cells := []string{m.GetId(), m.GetName(), memberRole(s, m), memberHealth(m)}
	if !m.GetReachable() {
		return append(cells, "", "", "", "", "", "", "", "", "", m.GetAddress())
	}
	var term, contact, clock, write, free string
	if m.GetTerm() > 0 {
		term = fmt.Sprint(m.GetTerm())
	}
	switch c := m.GetLastContact(); {
	case m.GetLeader():
		contact = "-"
	case c == nil:
		contact = "never"
	default:
		contact = shortDuration(c.AsDuration())
	}
	if c := m.GetClockSkew(); c != nil {
		clock = signedDuration(c.AsDuration())
	}
	if w := m.GetLogWrite(); w != nil {
		write = fmt.Sprintf("%.1fms", w.AsDuration().Seconds()*1000)
	}
	if m.GetTotalBytes() > 0 {
		free = fmt.Sprint(m.GetFreeBytes())
		if people {
			free = fmt.Sprintf("%s of %s", humanize.Bytes(m.GetFreeBytes()), humanize.Bytes(m.GetTotalBytes()))
		}
	}
	return append(cells, term, fmt.Sprint(m.GetLag()), contact, clock, write, fmt.Sprint(m.GetFloor()), fmt.Sprint(m.GetHead()), free, m.GetBuild(), m.GetAddress())
}

// shortDuration leaves out what nobody looks at.
func shortDuration(d time.Duration) string {
	switch {
	case d >= time.Minute:
		return d.Round(time.Second).String()
	case d >= time.Second:
		return d.Round(100 * time.Millisecond).String()
	}
	return d.Round(time.Millisecond).String()
}

func signedDuration(d time.Duration) string {
	if d.Round(time.Millisecond) >= 0 {
		return "+" + shortDuration(max(d, 0))
	}
	return "-" + shortDuration(-d)
}

// statusText is a cluster for people.
func statusText(s *pembav1.StatusResponse) string {
	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	members := sortedMembers(s.GetMembers())
	if s.GetCluster() == "" {
		line("cluster  none yet: %s", s.GetNotServing())
	} else {
		line("cluster  %s, epoch %d, version %d", s.GetCluster(), s.GetEpoch(), s.GetVersion())
		if s.GetHistory() != "" {
			line("history  %s", s.GetHistory())
		}
		leader := "none is known"
		for _, m := range members {
			if m.GetId() == s.GetLeader() {
				leader = memberName(m)
			}
		}
		line("leader   %s", leader)
		line("quorum   %s", quorumText(s))
		if s.GetNotServing() != "" {
			line("warning  the connected server (%s) is not serving: %s", s.GetNode(), s.GetNotServing())
		}
	}
	if s.GetCluster() != "" && !slices.ContainsFunc(members, func(m *pembav1.Member) bool { return m.GetId() == s.GetNode() }) {
		line("warning  the connected server (%s) is not a member: it was removed", s.GetNode())
	}
	for _, m := range members {
		if w := m.GetGraphWarning(); w != "" {
			line("warning  %s serves without its graph index, so checks and lookups are slower: %s", memberName(m), w)
		}
		if w := m.GetBackupWarning(); w != "" {
			line("warning  continuous backup is failing on %s: %s", memberName(m), w)
		}
		if m.GetLowOnMemory() {
			line("warning  %s refuses requests for lack of memory; if that lasts, raise its --memory-limit", memberName(m))
		}
		if w := m.GetClockWarning(); w != "" {
			line("warning  %s: %s", memberName(m), w)
		}
	}
	for _, x := range s.GetStrangers() {
		line("warning  %s", strangerText(s, x))
	}
	for _, text := range slices.Concat(promotionLines(s), reloadLines(members), keyLines(members), diskLines(members), suspensionLines(s), staleLines(s), holdLines(s), certificateLines(members), noteLines(s)) {
		line("%s", text)
	}
	line("")
	t := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	row := func(cells []string) { _, _ = fmt.Fprintln(t, strings.Join(cells, "\t")) } // into memory
	row([]string{"MEMBER", "NAME", "ROLE", "HEALTH", "TERM", "BEHIND", "CONTACT", "CLOCK", "LOG WRITE", "OLDEST", "NEWEST", "DISK FREE", "BUILD", "RAFT"})
	var notes []string
	for _, m := range members {
		cells := statusCells(s, m, true)
		if word, reason, ok := strings.Cut(cells[3], ": "); ok { // too long for a table
			cells[3] = word
			notes = append(notes, fmt.Sprintf("%s is %s: %s", memberName(m), word, strings.TrimPrefix(reason, "it stopped: ")))
		}
		notes = append(notes, machineNotes(m)...)
		row(cells)
	}
	_ = t.Flush()
	for _, note := range append(notes, versionNotes(members)...) {
		line("\n%s", note)
	}
	lines := strings.Split(strings.TrimRight(b.String(), "\n"), "\n")
	for i := range lines {
		lines[i] = strings.TrimRight(lines[i], " ")
	}
	return strings.Join(lines, "\n")
}

// strangerText says what is wrong with a node of another history, or of another cluster.
func strangerText(s *pembav1.StatusResponse, x *pembav1.Stranger) string {
	who := fmt.Sprintf("%s at %s", memberName(&pembav1.Member{Id: x.GetId(), Name: x.GetName()}), x.GetAddress())
	does := "is still running"
	if x.GetStopped() {
		does = "has stopped as a result"
	}
	switch {
	case x.GetCluster() != s.GetCluster():
		return fmt.Sprintf("%s belongs to another cluster, %s, and shares no data with this one: choose the cluster to keep, then stop the nodes of the other, move their data directories aside, and start them with --join; a node that was never written to needs only the restart", who, x.GetCluster())
	case !x.GetSuperseded() && x.GetHistory()+s.GetHistory() != "":
		return fmt.Sprintf("%s has another history of this cluster (epoch %d), and %s: keep its data directory, which may hold the only copy of some writes", who, x.GetEpoch(), does)
	case x.GetEpoch() < s.GetEpoch():
		return fmt.Sprintf("%s is at epoch %d, which is superseded, and %s: stop it, and move its data directory aside to let it join; that may hold the only copy of some writes", who, x.GetEpoch(), does)
	}
	return fmt.Sprintf("%s is at epoch %d: the cluster was recovered or restored there, and epoch %d, shown here, is superseded", who, x.GetEpoch(), s.GetEpoch())
}

// From these on the table alone is not enough.
const (
	slowLogWrite = 100 * time.Millisecond
	muchSkew     = time.Second
)

// machineNotes say what is wrong with the machine of a member that is healthy.
func machineNotes(m *pembav1.Member) []string {
	var notes []string
	if w := m.GetLogWrite().AsDuration(); w >= slowLogWrite {
		notes = append(notes, fmt.Sprintf("the disk of %s is slow: log writes take %s to sync", memberName(m), shortDuration(w)))
	}
	if skew := m.GetClockSkew().AsDuration(); skew.Abs()-m.GetRoundTrip().AsDuration()/2 >= muchSkew {
		notes = append(notes, fmt.Sprintf("the clock of %s is off by %s", memberName(m), signedDuration(skew)))
	}
	return notes
}

// versionNotes say when members run different programs.
func versionNotes(members []*pembav1.Member) []string {
	builds := map[string]bool{}
	for _, m := range members {
		if m.GetReachable() {
			builds[m.GetBuild()] = true
		}
	}
	if len(builds) < 2 {
		return nil
	}
	return []string{"members run different versions of Pemba; new log entry types stay disabled until all members support them"}
}

func clusterStatusCommand(a *cli.App) *cobra.Command {
	var exitStatus bool
	c := &cobra.Command{
		Use:   "status",
		Short: "Show the cluster and the health of its members",
		Long: `Queries every member, and prints the leader and the failure tolerance. For each member it
prints the term, replication lag, last contact with the leader, clock skew, log write latency,
oldest and newest readable revision, and free disk space. It also shows suspended permissions
and stores, sources and imports that are stale, and members whose keys differ. Notes say what
lags, and what production lacks, such as a backup. They do not affect --exit-status.`,
		Args: cli.ExactArgs(0, ""),
		RunE: func(c *cobra.Command, _ []string) error {
			return withCluster(c.Context(), a, func(cl *cli.Client) error {
				s, err := cl.Clusters.Status(c.Context(), &pembav1.StatusRequest{})
				if err != nil {
					return err
				}
				if err := printStatus(a, s); err != nil {
					return err
				}
				if exitStatus && !wellStatus(s) {
					return cli.ErrNegative
				}
				return nil
			})
		},
	}
	c.Flags().BoolVar(&exitStatus, "exit-status", false, "exit with 3 unless there is a leader, every member is healthy, none is drained or awaits its vote, a cluster of several voters can lose one, no known node serves another cluster or history, no key file or TLS file failed to reload, no keys have differed between members for 30 seconds, no continuous backup is failing, nothing is suspended and no source or import is stale")
	return c
}

func printStatus(a *cli.App, s *pembav1.StatusResponse) error {
	if a.Format != "table" && a.Format != "csv" {
		return a.One(nil, cli.Item{Text: statusText(s), Value: statusData(s)})
	}
	members := sortedMembers(s.GetMembers())
	for _, text := range slices.Concat(promotionLines(s), reloadLines(members), keyLines(members), diskLines(members), suspensionLines(s), staleLines(s), noteLines(s)) { // these have no column
		a.Note("%s", text)
	}
	for _, x := range s.GetStrangers() {
		a.Note("warning  %s", strangerText(s, x))
	}
	out := a.List(statusColumns...)
	for _, m := range members {
		if err := out.Add(cli.Item{Cells: statusCells(s, m, a.Format == "table")}); err != nil {
			return err
		}
	}
	return out.Close()
}

// wellStatus reports whether nobody needs to look.
func wellStatus(s *pembav1.StatusResponse) bool {
	if s.GetLeader() == "" || s.GetNotServing() != "" || len(s.GetSuspensions())+len(s.GetStaleCopies()) > 0 {
		return false
	}
	if quorumAtRisk(s) || slices.ContainsFunc(s.GetMembers(), (*pembav1.Member).GetAwaitsVote) {
		return false
	}
	for _, x := range s.GetStrangers() {
		if !x.GetStopped() { // its clients see other data
			return false
		}
	}
	for _, m := range s.GetMembers() {
		if !inService(m) || m.GetNearlyFull() || m.GetLowOnMemory() || certificateExpired(m) {
			return false
		}
		if m.GetBackupWarning() != "" || m.GetReloadWarning() != "" || m.GetKeysWarning() != "" {
			return false
		}
	}
	return true
}

func clusterMembersCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "members",
		Short: "List cluster members",
		Long:  `Lists id, name, role, raft address and API address of each member.`,
		Args:  cli.ExactArgs(0, ""),
		RunE: func(c *cobra.Command, _ []string) error {
			return withCluster(c.Context(), a, func(cl *cli.Client) error {
				s, err := cl.Clusters.Status(c.Context(), &pembav1.StatusRequest{})
				if err != nil {
					return err
				}
				out := a.List("member", "name", "role", "raft", "grpc", "http")
				for _, m := range sortedMembers(s.GetMembers()) {
					cells := []string{m.GetId(), m.GetName(), memberRole(s, m), m.GetAddress(), m.GetServes()["grpc"], m.GetServes()["http"]}
					if err := out.Add(cli.Item{Text: strings.Join(cells[:4], " "), Cells: cells, Value: memberData(s, m)}); err != nil {
						return err
					}
				}
				return out.Close()
			})
		},
	}
}
