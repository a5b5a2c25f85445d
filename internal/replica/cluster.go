package replica

import (
	"time"

	"github.com/pemba-authz/pemba/internal/store"
)

// Cluster is the state of a cluster as a member sees it after asking all members.
type Cluster struct {
	ID       uint64 // 0 if this node has no cluster yet
	Epoch    uint64
	Timeline uint64 // see Ancestry.ID
	Version  int    // the newest format of commands that may be proposed
	Leader   string // id; "" if none is known

	Quorum           int // voters needed for a majority
	FailureTolerance int // healthy voters that can be lost without losing the majority

	Members   []Member // sorted by id
	Autopilot Autopilot

	Strangers []Stranger // sorted by id; some seconds old
}

// Stranger is a known node that belongs to another cluster, or to another timeline
// of this one. It does not share the data of this one.
type Stranger struct {
	ID, Name, Address string
	Cluster, Epoch    uint64
	Leader            string // id, as far as it knows; "" for none
	Stopped           bool   // it does not serve requests any more
	Timeline          uint64 // see Ancestry.ID
	Superseded        bool   // by the history of this node
}

// Member is the state of a member. If it does not answer, only its id, address,
// vote and last known name are set.
type Member struct {
	ID, Name, Address string
	Roster            map[string]string // its public addresses: {"grpc": address, "http": address}

	Voter, Leader, Self           bool
	Reachable, Healthy            bool
	Draining, Stopped, NearlyFull bool
	Reason                        string // why it is not healthy

	Head, Floor store.Revision
	Applied     uint64 // the last entry of the log that it has applied
	LastIndex   uint64 // of its log
	Lag         uint64 // entries behind the leader
	Snapshot    uint64 // index of its newest snapshot of the log; 0 for none
	Term        uint64 // the current term of its log; 0 if it has none yet, or does not say

	LastContact time.Duration // since it heard from a leader; negative for never
	ClockSkew   time.Duration // its clock minus ours, with an error of up to half of RoundTrip
	RoundTrip   time.Duration
	LogWrite    time.Duration // recent time to make entries of the log durable; 0 if there were none
	DiskStall   time.Duration // how long a write to its disk has been hanging; 0 if the disk works

	ClockWarning  string // a problem with time that does not stop it
	GraphWarning  string // why it serves without its graph index
	BackupWarning string // why its continuous backup is failing
	ReloadWarning string // which of its key and TLS files it cannot reload
	DiskWarning   string // how its compactions are short of disk space
	clockFault    string // why its clock is rejected

	LowOnMemory bool // it refuses some requests for lack of memory
	AwaitsVote  bool // it is meant to vote, but its promotion is not complete

	Lacks Lacks

	KeysWarning string // whose keys differ from its own, once that has lasted
	KeysPending bool   // its keys differ, but not yet for long enough
	keys        memberKeys

	CheckP50, CheckP99 time.Duration // response times of its recent checks; 0 if there were none

	FreeBytes, TotalBytes uint64 // of its disk; 0 if it has none

	veryFull  bool // deletes are refused too
	fewInodes bool // the reason is a lack of inodes
	nonVoter  bool // it does not want a vote
	unready   string
	stoppedBy string // why it stopped
	hears     string // id of the leader that it follows

	voters []string // ids, according to its own log

	Build                string // version of its program
	MinFormat, MaxFormat int    // of commands that it can apply
	Since                time.Time

	VersionLimit int              // the highest cluster version that it allows; 0 if it sets no limit
	Certificates map[string]int64 // when they expire, by kind, in seconds since 1970
}

// Lacks are the settings for production that a member runs without.
type Lacks struct {
	Backup bool // it makes no continuous backup
	Mail   bool // it has a portal that cannot send mail
}

// Autopilot are the settings for what the leader does with members automatically.
// They are the same on all members.
type Autopilot struct {
	// CleanupDeadAfter is how long a member may not answer before it is removed, if
	// MinQuorum voters remain and a majority of all voters is healthy; 0 means
	// never.
	CleanupDeadAfter time.Duration
	MinQuorum        int // 0 means 3

	Stabilization  time.Duration // how long a member must be healthy before it gets a vote; 0 means 10 s
	MaxTrailing    uint64        // entries that a healthy member may be behind; 0 means 250
	MaxLastContact time.Duration // since a healthy member heard from the leader; 0 means 2 s
}

// MemberHash is the hash of a member's state at a revision.
type MemberHash struct {
	ID       string
	Revision store.Revision
	Hash     store.Hash
	Err      error // why there is no hash; nil if there is one
}

// RecoverPlan names the directory to recover, so that Recover cannot hit the wrong
// one.
type RecoverPlan struct {
	Cluster uint64 // that the directory belongs to
	Node    string // that the directory belongs to
}
