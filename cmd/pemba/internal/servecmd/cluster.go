package servecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/spf13/pflag"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/format/textfile"
	"github.com/pemba-authz/pemba/internal/lib/certwatch"
	"github.com/pemba-authz/pemba/internal/lib/netaddr"
	"github.com/pemba-authz/pemba/internal/lib/timeparse"
	"github.com/pemba-authz/pemba/internal/portal"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/replica/peer"
	"github.com/pemba-authz/pemba/server"
)

// clusterFlags are the settings of a node among others, as they are given.
type clusterFlags struct {
	raft, advertise string
	expect          int
	join            []string
	nonVoter        bool
	name            string
	keyGroup        string
	maxVersion      int

	peerCert, peerKey, peerCA string
	peerInsecure              bool

	electionTimeout time.Duration
	minFree         string
	drain           time.Duration
	maxClockSkew    time.Duration // negative: off
	maxStaleness    time.Duration // negative: off
	consistentReads bool
	diskStall       time.Duration
	diskStallExit   time.Duration // negative: off

	verifyEvery time.Duration
	verifyRate  string
}

func (f *clusterFlags) declare(flags *pflag.FlagSet) {
	flags.StringVar(&f.raft, "raft-addr", "127.0.0.1:7000", "address on which this node listens for other nodes; the default is opened only if the node has other members, or --join, --bootstrap-expect, --raft-advertise or a --peer flag")
	flags.StringVar(&f.advertise, "raft-advertise", "", "address at which other nodes reach this node (default: --raft-addr)")
	flags.IntVar(&f.expect, "bootstrap-expect", 0, "number of nodes that bootstrap the cluster; ignored by a node with data (default: with --join the node only joins; without, 1, which a node with peer settings must state)")
	flags.StringSliceVar(&f.join, "join", nil, "raft address of another node, or dns:///NAME:PORT for all addresses of a name; may be repeated")
	flags.BoolVar(&f.nonVoter, "non-voter", false, "run as a non-voting read replica")
	flags.StringVar(&f.name, "node-name", "", "name of this node in lists and logs (default: the host name)")
	flags.StringVar(&f.keyGroup, "key-group", "", "name for members that have their own keys on purpose; the status reports different keys only within a group (default: the group without a name)")
	flags.IntVar(&f.maxVersion, "max-cluster-version", 0, "hold the cluster at this version during an upgrade, so that a rollback stays possible (default: it rises when all members are upgraded)")
	flags.StringVar(&f.peerCert, "peer-cert", "", "PEM file of the certificate that this node presents to the others; reloaded when it changes")
	flags.StringVar(&f.peerKey, "peer-key", "", "PEM file of the private key for --peer-cert")
	flags.StringVar(&f.peerCA, "peer-ca", "", "PEM file of the CAs that sign the nodes' certificates; they must sign nothing else, and differ from --tls-client-ca")
	flags.BoolVar(&f.peerInsecure, "peer-insecure", false, "connect nodes without certificates on an address that is not loopback: anyone who reaches it controls the cluster")
	flags.DurationVar(&f.electionTimeout, "election-timeout", 750*time.Millisecond, "time without leader contact before an election starts; must be the same on all nodes")
	flags.StringVar(&f.minFree, "min-free-disk", "256MiB", "free space below which only deletes are accepted")
	f.maxStaleness = replica.DefaultMaxStaleness
	f.diskStallExit = replica.DefaultDiskStallExit
	f.maxClockSkew = replica.DefaultMaxClockSkew
	flags.Var((*durationOrOff)(&f.maxClockSkew), "max-clock-skew", "maximum clock skew from the majority, above which the node refuses requests that depend on time; off: trust the clock, also for deleting expired data")
	flags.BoolVar(&f.consistentReads, "consistent-reads", true, "let reads in SpiceDB's and Pemba's APIs see every acknowledged write unless they specify a consistency; with false, they can miss a revocation for up to --max-staleness")
	flags.Var((*durationOrOff)(&f.maxStaleness), "max-staleness", "maximum staleness of reads that name no exact revision; a node that lags further waits briefly, then refuses them and is not ready; off: no limit")
	flags.DurationVar(&f.diskStall, "disk-stall-timeout", replica.DefaultDiskStall, "transfer leadership and become not ready when a write to disk takes longer than this")
	flags.Var((*durationOrOff)(&f.diskStallExit), "disk-stall-exit", "exit when a write to disk takes longer than this, if the cluster works without this node; off: never")
	flags.DurationVar(&f.verifyEvery, "verify-every", 24*time.Hour, "interval of online data verification, at least 1m; 0: only on request (pemba node verify)")
	flags.StringVar(&f.verifyRate, "verify-rate", "16MiB", "read rate limit of online verification, in bytes per second; it uses at most 25% of one CPU; 0: no limit")
	flags.DurationVar(&f.drain, "drain", 0, "at shutdown, how long the node reports not ready before it transfers leadership and finishes in-flight requests")
}

// durationOrOff is a flag that is a duration above 0, or off, which is negative.
type durationOrOff time.Duration

const offWord = "off"

// String implements pflag.Value.
func (d *durationOrOff) String() string {
	if *d < 0 {
		return offWord
	}
	return time.Duration(*d).String()
}

// Set implements pflag.Value.
func (d *durationOrOff) Set(text string) error {
	if text == offWord {
		*d = -1
		return nil
	}
	parsed, err := timeparse.ParseDuration(text)
	if err != nil || parsed < 0 {
		return errors.New("must be a duration, such as 10s, or off")
	}
	*d = durationOrOff(parsed)
	return nil
}

// Type implements pflag.Value.
func (d *durationOrOff) Type() string { return "duration" }

// Bounds of --election-timeout: below, a pause of the machine makes elections;
// above, nobody would wait so long.
const (
	minElection = 50 * time.Millisecond
	maxElection = time.Minute
)

// minVerify bounds --verify-every: below, one pass would follow the other.
const minVerify = time.Minute

// maxNodeName bounds --node-name and --key-group, in bytes.
const maxNodeName = 128

// faults names every fault of the flags. How a cluster would be founded does not matter
// to a node that was started before: it has one, or knows better what it waits for.
func (f *clusterFlags) faults(inMemory, begun bool) []error {
	var faults []error
	fault := func(format string, args ...any) { faults = append(faults, fmt.Errorf(format, args...)) }
	for _, a := range f.join {
		if err := server.CheckJoin(a); err != nil {
			fault("--join %q: %w", a, err)
		}
	}
	switch {
	case begun:
	case f.expect < 0 || f.expect > maxExpect:
		fault("--bootstrap-expect %d: must be between 1 and %d", f.expect, maxExpect)
	case f.expect > 1 && len(f.join) == 0:
		fault("--bootstrap-expect %d: requires --join with the addresses of the other nodes", f.expect)
	case f.expect == 1 && len(f.join) > 0:
		fault("--bootstrap-expect 1 creates a single-node cluster and cannot be used with --join")
	case f.nonVoter && len(f.join) == 0:
		fault("--non-voter: a read replica cannot bootstrap a cluster: pass --join")
	case !inMemory && f.hasPeerSettings() && f.expect == 0 && len(f.join) == 0:
		// It may be a member that has lost its disk, and must not serve as a new, empty cluster.
		fault("the data directory is empty, and the node has peer settings: pass --join with the addresses of the other nodes, or --bootstrap-expect 1 to start a new cluster")
	}
	if inMemory && (len(f.join) > 0 || f.expect > 1 || f.nonVoter) {
		fault("--in-memory: a member of a multi-node cluster requires durable storage: pass --data-dir")
	}
	if len(f.name) > maxNodeName || strings.ContainsFunc(f.name, func(r rune) bool { return r < ' ' || r == 0x7f }) {
		fault("--node-name: must have at most %d bytes and no control characters", maxNodeName)
	}
	if f.electionTimeout < minElection || f.electionTimeout > maxElection {
		fault("--election-timeout %v: must be between %v and %v", f.electionTimeout, minElection, maxElection)
	}
	if f.maxClockSkew >= 0 && f.maxClockSkew < time.Second {
		fault("--max-clock-skew: must be at least 1s, or off")
	}
	if len(f.keyGroup) > maxNodeName || !utf8.ValidString(f.keyGroup) {
		fault("--key-group: must be UTF-8 text of at most %d bytes", maxNodeName)
	}
	if f.maxStaleness == 0 {
		fault("--max-staleness: must be above 0; off disables the limit")
	}
	if f.diskStall <= 0 {
		fault("--disk-stall-timeout: must be above 0")
	}
	if f.diskStallExit >= 0 && f.diskStallExit <= f.diskStall {
		fault("--disk-stall-exit %v: must be above --disk-stall-timeout, which is %v; off disables it", f.diskStallExit, f.diskStall)
	}
	if f.verifyEvery < 0 || (f.verifyEvery > 0 && f.verifyEvery < minVerify) {
		fault("--verify-every %v: must be 0, for never, or at least %v", f.verifyEvery, minVerify)
	}
	if err := replica.CheckMaxVersion(f.maxVersion); err != nil && f.maxVersion != 0 {
		fault("--max-cluster-version %d: %w", f.maxVersion, err)
	}
	if f.drain < 0 {
		fault("--drain %v: must not be negative", f.drain)
	}
	return append(faults, f.addressFaults()...)
}

// hasPeerSettings reports whether the node is set up to be reached by others. A loopback
// --raft-addr does not say so: it may only avoid a port that is in use.
func (f *clusterFlags) hasPeerSettings() bool {
	reachable := checkAddr(f.raft) == nil && !loopback(f.raft)
	return reachable || f.advertise != "" || f.peerCert != "" || f.peerInsecure
}

// clustered reports whether the flags speak of other nodes.
func (f *clusterFlags) clustered() bool {
	return f.hasPeerSettings() || f.expect != 0 || len(f.join) > 0 || f.nonVoter
}

// wantsRaftPort reports whether the flags ask for the raft port. It bypasses all keys, so it is
// otherwise open only for the nodes that the data directory knows.
func (f *serveFlags) wantsRaftPort() bool {
	addressGiven := slices.ContainsFunc(f.inForce, func(s server.Setting) bool {
		return s.Name == "raft-addr" && s.Source != server.FromDefault
	})
	return addressGiven || f.cluster.clustered()
}

// sharedCAFaults refuses a CA of clients whose certificates the raft port would accept.
func (f *clusterFlags) sharedCAFaults(clientCA string) []error {
	if clientCA == "" || f.peerCA == "" {
		return nil
	}
	clients, clientsErr := textfile.ReadPEM(clientCA)
	peers, peersErr := textfile.ReadPEM(f.peerCA)
	if clientsErr != nil || peersErr != nil {
		return nil // loading the file fails too, and names it
	}
	shared := certwatch.TrustedBy(clients, peers)
	if shared == nil {
		return nil
	}
	return []error{fmt.Errorf("--peer-ca %s also trusts the CA %q of --tls-client-ca %s, so any client could join the cluster and control it: "+
		"give the nodes a CA of their own (docs/operate/clusters.md#rotate-certificates)", f.peerCA, shared.Subject, clientCA)}
}

// maxExpect is how many nodes may found a cluster together.
const maxExpect = 9

// addressFaults names what is wrong with where this node is reached and whom it
// trusts.
func (f *clusterFlags) addressFaults() []error {
	var faults []error
	fault := func(format string, args ...any) { faults = append(faults, fmt.Errorf(format, args...)) }
	if f.advertise != "" {
		if err := server.CheckJoin(f.advertise); err != nil || strings.HasPrefix(f.advertise, "dns:") || anyHost(f.advertise) {
			fault("--raft-advertise %q: must be one HOST:PORT that the other nodes can reach", f.advertise)
		}
	}
	given := 0
	for _, file := range []string{f.peerCert, f.peerKey, f.peerCA} {
		if file != "" {
			given++
		}
	}
	switch {
	case given > 0 && given < 3:
		fault("--peer-cert, --peer-key, --peer-ca: TLS between nodes needs all three")
	case given > 0 && f.peerInsecure:
		fault("--peer-insecure cannot be used with peer certificates")
	}
	if checkAddr(f.raft) != nil {
		return faults // it is named elsewhere
	}
	if f.advertise == "" && anyHost(f.raft) {
		fault("--raft-addr %s listens on all addresses: set --raft-advertise to the address that other nodes should use", f.raft)
	}
	if given == 0 && !f.peerInsecure && !(loopback(f.raft) && (f.advertise == "" || loopback(f.advertise))) {
		fault("--raft-addr %s: anyone who reaches it controls the cluster: pass --peer-cert, --peer-key and --peer-ca, or allow it with --peer-insecure", f.raft)
	}
	return faults
}

// anyHost reports whether an address names no host, or stands for all of a
// machine.
func anyHost(addr string) bool {
	host, _, err := net.SplitHostPort(addr)
	return err == nil && netaddr.Unspecified(host)
}

// settle tells the replica what the flags say.
func (f *clusterFlags) settle(c *replica.Config) error {
	c.MaxClockSkew = f.maxClockSkew
	c.MaxStaleness = f.maxStaleness
	c.DiskStall = f.diskStall
	c.DiskStallExit = f.diskStallExit
	c.RaftAddr = f.raft
	c.Join = f.join
	c.Expect = f.expect
	c.ListenFirst = f.expect == 1 && f.hasPeerSettings()
	c.NonVoter = f.nonVoter
	c.ElectionTimeout = f.electionTimeout
	c.MaxVersion = cmp.Or(f.maxVersion, -1)
	c.Name = f.nodeName()
	c.BuildVersion = cli.BuildVersion().Version
	free, err := cli.ParseSize("min-free-disk", f.minFree)
	if err != nil || f.minFree == "" {
		return cli.Usagef("--min-free-disk %q: must be a number with KiB, MiB or GiB, such as 256MiB", f.minFree)
	}
	c.Store.MinFree = uint64(max(free, 1)) // 0 would be the store's own default
	c.VerifyEvery = f.verifyEvery
	if c.VerifyEvery == 0 {
		c.VerifyEvery = -1
	}
	if c.VerifyRate, err = cli.ParseSize("verify-rate", f.verifyRate); err != nil || f.verifyRate == "" {
		return cli.Usagef("--verify-rate %q: must be a number with KiB, MiB or GiB, such as 16MiB; 0 means no limit", f.verifyRate)
	}
	return nil
}

func (f *clusterFlags) nodeName() string {
	if f.name != "" {
		return f.name
	}
	name, err := os.Hostname()
	if err != nil {
		return "" // it is for people only
	}
	return name
}

// several reports whether the node is to be one of several from the beginning.
func (f *clusterFlags) several() bool { return len(f.join) > 0 || f.expect > 1 }

// network returns the network to other nodes, which listens for them if openPort is set.
func (f *clusterFlags) network(ctx context.Context, openPort bool, log *slog.Logger) (*peer.Network, error) {
	c := f.peerConfig(log)
	c.DialOnly = !openPort
	return peer.Listen(ctx, c)
}

func (f *clusterFlags) peerConfig(log *slog.Logger) peer.Config {
	return peer.Config{
		Listen: f.raft, Advertise: f.advertise,
		Cert: f.peerCert, Key: f.peerKey, CA: f.peerCA, Insecure: f.peerInsecure, Logger: log,
	}
}

// roster is where this node serves, for clients that ask another node. A listener on
// all addresses is reached by the host by which other nodes reach this one.
func roster(l *listeners, raft string) map[string]string {
	host, _, err := net.SplitHostPort(raft)
	if err != nil {
		return nil
	}
	reached := func(listener net.Listener) string {
		addr := listener.Addr().String()
		if _, port, err := net.SplitHostPort(addr); err == nil && anyHost(addr) {
			return net.JoinHostPort(host, port)
		}
		return addr
	}
	return map[string]string{"grpc": reached(l.grpc), "http": reached(l.http)}
}

// bootstrapLater writes what the new store of a cluster begins with, on the node
// that leads when the cluster is there. It returns when there is a schema,
// no matter who wrote it.
func (n *daemon) bootstrapLater(ctx context.Context, f first) {
	releasePortal := sync.OnceFunc(func() { close(n.bootstrapped) })
	tick := time.NewTicker(bootstrapEvery)
	defer tick.Stop()
	for {
		written, err := n.bootstrapNow(ctx, f)
		if err == nil && f.update {
			if err = n.updateSchema(ctx, f); cli.Is[*replica.UnavailableError](err) {
				err = errNotYet
			}
		}
		switch {
		case errors.Is(err, errNotYet):
			if f.portal && n.replica.Serving() == nil {
				if written, _ := hasSchema(ctx, n.replica); written || f.schema == "" {
					releasePortal() // it need not wait for stores, which the leader may never load
				}
			}
		case cli.Is[*portal.ConflictError](err):
			n.conflicts <- err // the portal keeps waiting, so that the schema stays empty for a corrected file
			return
		case err != nil && ctx.Err() == nil:
			n.log.Error("--bootstrap failed, and may have been partially applied", "error", err)
			releasePortal()
			return
		default:
			n.log.Info("--bootstrap: the store has a schema", "written_by_this_node", written)
			releasePortal()
			return
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// bootstrapEvery is how often a node looks whether its cluster is there.
const bootstrapEvery = 200 * time.Millisecond

var errNotYet = errors.New("this node is not serving yet, or is not the leader")

// bootstrapNow is one look.
func (n *daemon) bootstrapNow(ctx context.Context, f first) (bool, error) {
	if n.replica.Serving() != nil {
		return false, errNotYet
	}
	if n.replica.Status().Leader {
		return bootstrap(ctx, n.replica, f)
	}
	switch missing, err := f.missingIn(ctx, n.replica); {
	case cli.Is[*portal.ConflictError](err):
		return false, err
	case err != nil || !missing.empty():
		return false, errNotYet // its leader writes it, or loses the lead
	default:
		return false, nil
	}
}
