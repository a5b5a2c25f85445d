package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/pemba-authz/pemba/internal/lib/thresholds"
	"github.com/pemba-authz/pemba/internal/store"
)

// Config is the configuration of a replica. Dir or InMemory is required; all other
// fields have good defaults.
type Config struct {
	Dir      string // created if it does not exist
	InMemory bool   // keep nothing on disk; Dir must be empty

	Store    store.Config     // cache, retention, space; its Dir and InMemory are set here
	RaftAddr string           // the address of this member for the others; "" means 127.0.0.1:7000
	Logger   *slog.Logger     // nil means slog.Default()
	Now      func() time.Time // nil means time.Now

	MaxTokenWait  time.Duration // how long to wait for a revision that is not here yet; 0 means 5 s
	MaxStaleness  time.Duration // how old the state may be for a reader who names no revision; 0 means 10 s, a negative number any age
	DiskStall     time.Duration // how long a write to the disk may take before the node gives up leadership; 0 means 8 s
	DiskStallExit time.Duration // how long it may take before the node ends, if the cluster works without it; 0 means 30 s, a negative number never
	MaxImport     int           // relationships in one import; 0 means 250,000
	SnapshotEvery uint64        // entries of the log; 0 means 16,384
	MaxLogBytes   int64         // size of the entries in the log; 0 means 128 MiB

	// RefuseAfterPause refuses the writes that a pause of the process may have delayed. It is for
	// servers: callers in the same process are paused too, and so cannot have given up.
	RefuseAfterPause bool

	// MaxClockSkew is how far Now may be from the other voters' clocks before the node refuses
	// what depends on time; 0 means 5 s. A negative number trusts Now, also in ConfirmedTime.
	MaxClockSkew time.Duration
	BackupTime   time.Time // of the backup that a new directory is restored from; the time since counts as downtime

	VerifyEvery time.Duration // time between two verifications of the data; 0 means 24 h, a negative number no automatic ones
	VerifyRate  int64         // bytes per second that a verification may read; 0 means 16 MiB, a negative number no limit

	Network         Network           // to the other members; nil if there are none. Close closes it
	Name            string            // of this node, for display
	Join            []string          // addresses of other members, or dns:///name:port; for a node without a cluster
	Expect          int               // how many nodes found the cluster together; 0 means 1 without Join; with it, this node only joins
	NonVoter        bool              // a read replica: it never votes
	ElectionTimeout time.Duration     // after which a silent leader is replaced; 0 means 750 ms
	BuildVersion    string            // version of the program, shown to others
	Cluster, Epoch  uint64            // for a cluster that is founded; 0 means a random number, and 1
	Ancestry        Ancestry          // for an Epoch above 1; zero means a new history that supersedes all earlier epochs
	Supersede       bool              // for Recover and a restore: replace the earlier timeline even if it is alive; see Inspection.Successor
	Former          []string          // addresses of members with an earlier history of the cluster, to tell them that it is over
	Roster          map[string]string // the public addresses of this node, shown to others: {"grpc": address, "http": address}

	// ListenFirst makes a node that founds a cluster of one wait for a few election timeouts before
	// it serves, in case it is an emptied member of another cluster.
	ListenFirst bool

	// MaxVersion holds the cluster at that version, so that the previous release can still run
	// it. 0 keeps the limit that the directory last had; a negative number removes it.
	MaxVersion int

	// The directory records its retention, which applies where Store specifies none. With
	// OwnsRetention, that of Store replaces the record; without, it can only raise it.
	OwnsRetention bool

	// LongRetention gives a cluster that this node founds a default of 90 days instead of
	// seven. It does not affect an existing directory, or a node that joins.
	LongRetention bool

	shortRetention bool // the directory that this one replaces had the short default; see InheritRetention

	// Certificates returns when this node's certificates expire, by kind, to show to others.
	// It may be nil.
	Certificates func() map[string]time.Time

	// ReloadWarning returns which files this node cannot reload, or "", to show to others. It may
	// be nil.
	ReloadWarning func() string

	// Keys returns a hash of the credentials that this node accepts, which it compares with those
	// of the members that have the same KeyGroup. If it is nil, the node takes no part.
	Keys     func() []byte
	KeyGroup string

	Lacks Lacks // shown to others

	// MayBootstrap is called repeatedly on an empty node until it returns nil. Until then the
	// node can join a cluster but not bootstrap one, and Serving has the error. It may be nil.
	MayBootstrap func(context.Context) error

	// BuiltinSchema is the schema that the portal installs in an empty store. Open does not count
	// it as data when it decides whether a single node may start empty, to join the nodes of Join.
	BuiltinSchema string

	commitTimeout time.Duration // after which raft repeats the commit index; 0 derives it from ElectionTimeout
	unsynced      bool          // the log may be lost if the machine crashes; for tests
	hold          func()        // called before each write to the disk, for tests; may be nil
	foundVersion  int           // for a cluster that is founded; 0 means the newest
	minWritable   int           // 0 means the constant; tests lower it to write the logs of earlier releases
}

// The defaults of Config. A slow disk that works, with pauses of some seconds, does
// not reach the limits for its writes.
const (
	DefaultMaxStaleness  = 10 * time.Second
	DefaultDiskStall     = 8 * time.Second
	DefaultDiskStallExit = 30 * time.Second
)

// defaultRaftAddr is also what a directory records that was made without a network.
const defaultRaftAddr = "127.0.0.1:7000"

// minFree returns the number of bytes that must stay free.
func (c *Config) minFree() uint64 { return cmp.Or(c.Store.MinFree, store.DefaultMinFree) }

// withDefaults returns all faults of the configuration, and sets the defaults.
func (c Config) withDefaults() (Config, error) {
	var errs []error
	if c.MaxTokenWait < 0 {
		errs = append(errs, fmt.Errorf("the token wait timeout is %v; it must not be negative", c.MaxTokenWait))
	}
	if c.MaxLogBytes < 0 {
		errs = append(errs, fmt.Errorf("the log size limit is %d bytes; it must not be negative", c.MaxLogBytes))
	}
	if c.DiskStall < 0 {
		errs = append(errs, fmt.Errorf("the disk write timeout is %v; it must not be negative", c.DiskStall))
	}
	if c.MaxImport < 0 || c.MaxImport > maxStaged {
		errs = append(errs, fmt.Errorf("the import limit is %d relationships; at most %d are allowed", c.MaxImport, maxStaged))
	}
	errs = append(errs, c.checkCluster()...)
	c.Store.Dir = c.Dir
	c.Store.InMemory = c.InMemory
	c.verifyDefaults()
	if c.RaftAddr == "" {
		c.RaftAddr = defaultRaftAddr
	}
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	if c.MaxTokenWait == 0 {
		c.MaxTokenWait = 5 * time.Second
	}
	c.MaxClockSkew = cmp.Or(c.MaxClockSkew, DefaultMaxClockSkew)
	c.MaxStaleness = cmp.Or(c.MaxStaleness, DefaultMaxStaleness)
	c.DiskStall = cmp.Or(c.DiskStall, DefaultDiskStall)
	c.DiskStallExit = cmp.Or(c.DiskStallExit, DefaultDiskStallExit)
	if c.MaxImport == 0 {
		c.MaxImport = 250_000
	}
	if c.SnapshotEvery == 0 {
		c.SnapshotEvery = 16_384
	}
	c.Store.Thresholds = cmp.Or(c.Store.Thresholds, thresholds.Default())
	if c.ElectionTimeout == 0 {
		c.ElectionTimeout = 750 * time.Millisecond
	}
	c.commitTimeout = cmp.Or(c.commitTimeout, c.ElectionTimeout/4)
	if c.minWritable == 0 {
		c.minWritable = minWritable
	}
	if c.foundVersion == 0 {
		c.foundVersion = maxFormat
	}
	if c.Expect == 0 && len(c.Join) == 0 && !c.NonVoter {
		c.Expect = 1
	}
	if c.Network == nil {
		c.Network = newNoNetwork(c.RaftAddr)
	}
	return c, errors.Join(errs...)
}

// checkCluster returns the faults in the settings for a cluster of several nodes.
func (c *Config) checkCluster() []error {
	var errs []error
	if c.ElectionTimeout != 0 && c.ElectionTimeout < minElectionTimeout {
		errs = append(errs, fmt.Errorf("the election timeout is %v; it must be at least %v", c.ElectionTimeout, minElectionTimeout))
	}
	if c.Network == nil && (len(c.Join) > 0 || c.Expect > 1 || c.NonVoter) {
		errs = append(errs, errors.New("the node is configured as a cluster member, but has no peer network"))
	}
	if c.MaxVersion > maxFormat {
		errs = append(errs, fmt.Errorf("the version limit is %d; the newest cluster version is %d", c.MaxVersion, maxFormat))
	}
	if !c.begun() {
		errs = append(errs, c.checkFounding()...)
	}
	return append(errs, checkAddresses(c.Join)...)
}

// Check returns the faults that Open would find in the configuration of a node with a peer network.
// It does not open the directory.
func (c Config) Check() error {
	c.Network = newNoNetwork(c.RaftAddr)
	_, err := c.withDefaults()
	return err
}

// begun reports whether the directory belongs to a node. If it does, the settings
// for founding a cluster no longer matter.
func (c *Config) begun() bool { return !c.InMemory && Begun(c.Dir) }

// Begun reports whether a node was ever started in a directory. It may not have
// found a cluster yet.
func Begun(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, raftDir, logFile))
	return err == nil
}

// checkFounding returns the faults in the settings for founding a cluster.
func (c *Config) checkFounding() []error {
	var errs []error
	if c.Expect < 0 || c.Expect > maxExpect {
		errs = append(errs, fmt.Errorf("the cluster is configured with %d initial members; 1 to %d are allowed", c.Expect, maxExpect))
	}
	if c.Expect > 1 && len(c.Join) == 0 {
		errs = append(errs, fmt.Errorf("the node expects %d initial members, but has no peer addresses", c.Expect))
	}
	if n := c.candidates(); c.Expect > 1 && 2*c.Expect <= n {
		errs = append(errs, fmt.Errorf("%d initial members are not a majority of the %d listed nodes, so the others could bootstrap a separate cluster: expect more nodes, or list fewer", c.Expect, n))
	}
	return errs
}

const (
	minElectionTimeout = 50 * time.Millisecond
	maxExpect          = 9
)

// checkAddresses returns an error for every invalid address.
func checkAddresses(addresses []string) (errs []error) {
	for _, a := range addresses {
		host, port, err := net.SplitHostPort(strings.TrimPrefix(a, dnsPrefix))
		if err != nil || host == "" || port == "" {
			errs = append(errs, fmt.Errorf("the peer address %q is not of the form host:port or dns:///name:port", a))
		}
	}
	return errs
}

// candidates returns how many nodes may found a cluster according to the addresses.
// DNS names do not count, because they may stand for any number of nodes.
func (c *Config) candidates() int {
	all := slices.Clone(c.Join)
	if c.Network != nil {
		all = append(all, c.Network.Address())
	}
	slices.Sort(all)
	return len(slices.DeleteFunc(slices.Compact(all), func(a string) bool { return strings.HasPrefix(a, dnsPrefix) }))
}
