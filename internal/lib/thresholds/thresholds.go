// Package thresholds has the sizes at which Pemba takes a shortcut or another path to the same
// result. They change costs, never results, so members of a cluster need not agree on them.
//
// Most are far above the sizes that a quick test can afford. Tests therefore use Draw, so that
// small data reaches every path. A new shortcut gets a field here, and a line in Draw.
package thresholds

import (
	"math/rand/v2"
	"time"
)

// Set has all thresholds. It must not be changed while it is in use.
type Set struct {
	Evaluator Evaluator

	// The store.
	GapKeys       int   // a filter walk seeks past a longer run of keys that do not match
	MaxListed     int   // matches that such a walk collects from the other index
	GapsChanges   int   // from which a transaction looks for ranges without keys, instead of reading each
	FilterUpdates int   // from which a transaction uses a Bloom filter of the stored keys
	LoaderEntries int   // from which Badger's loader is faster than its transactions
	MemTableBytes int64 // 0 derives it from the memory limit

	// LevelZeroTables is the number of tables at which level 0 is compacted, even during an import.
	// It must be below 15, where writes stall. 0 leaves it to the store.
	LevelZeroTables int

	KeyHistoryBytes int64 // of one key's versions, above which each further one gets a key of its own
	EmptyRangeKeys  int   // adjacent keys that are not stored, from which later scans seek past them

	// The graph index.
	GraphFileBytes int64 // a smaller base stays in memory
	GraphVersions  int   // views of recent revisions; others are derived on demand
	MergeBytes     int64 // a smaller delta is not worth a merge
	FirstRewind    int64 // reads of the database after which an old revision may get a view
	StartBytes     int64 // of change records that a start applies before it serves

	ResultAge time.Duration // after which an unused result may be evicted from a cache that is not full

	// The log.
	TrailingEntries  uint64        // kept after a snapshot; 0 derives it from the number of members
	SnapshotInterval time.Duration // between two checks whether a snapshot is due

	FillRelationships int64 // above which a restore writes sorted tables instead of transactions
}

// Evaluator has the thresholds of the evaluators, which obtain them from their Reader's graph source.
type Evaluator struct {
	// The graph evaluator.
	PauseEvery   int // reads
	Expensive    int // reads from which a result is cached, and a page may be scanned for
	FanOut       int // branches from which a check also searches from the subject
	Credit       int // reads that this search starts with
	ProbeCost    int // nodes of a row that cost as much as finding one
	FirstTurn    int // reads that each operand of an intersection gets in the first round of a race
	RaceShare    int // other operands than the first get one read in this many; 0 for any number
	OperandReads int // for each subject, that collecting a further operand gets before checks race it
	ScanShare    int // to sample, a scan gets one read in this many
	DenseWords   int // a bitmap replaces a hash table if it is at most this many times as large

	Walk Walk

	// Permission sets.
	MaxOneByOne int // changed members that are checked individually, without an attempt to list their set
	MaxResolved int // sets and holdings that are tracked for one relation; the default takes tens of megabytes
	MinBlamed   int // sets that memberships reach before the search for resolved sets continues

	// Access comparison.
	MaxToggled int // more members are moved into a bitmap, unless that would be much larger

	// RevocationDelay is how long the delete of a person waits for its comparison, to be one transaction.
	RevocationDelay time.Duration
}

// Walk divides the work of the general walk between the resource's side and the subject's. A unit
// of credit pays for one candidate.
//
// Guards always use the defaults, because all members must agree on whether a guard exceeds its
// limit of reads. Changing a default therefore needs a new cluster version.
type Walk struct {
	FanOut   int // branches to one relation from which a check searches for its candidates
	Credit   int // at that point
	PerVisit int // credit for each set that the walk visits from then on
	Probes   int // point lookups that cost as much as a page of a list
	MaxFound int // candidates at which the search stops, to bound its memory
}

// Default returns the thresholds of production.
func Default() *Set {
	return &Set{
		Evaluator: Evaluator{
			PauseEvery: 512, Expensive: 1024, FanOut: 4, Credit: 32, ProbeCost: 8, FirstTurn: 16, RaceShare: 4, OperandReads: 8, ScanShare: 12, DenseWords: 4,
			Walk:        Walk{FanOut: 32, Credit: 256, PerVisit: 4, Probes: 16, MaxFound: 1 << 18},
			MaxOneByOne: 100,
			MaxResolved: 100_000,
			MinBlamed:   100,
			MaxToggled:  1024,

			RevocationDelay: 200 * time.Millisecond,
		},
		GapKeys:           16,
		MaxListed:         50_000,
		GapsChanges:       64,
		FilterUpdates:     2000,
		LoaderEntries:     1000,
		KeyHistoryBytes:   256 << 10,
		EmptyRangeKeys:    32,
		GraphFileBytes:    1 << 20,
		GraphVersions:     256,
		MergeBytes:        32 << 10,
		FirstRewind:       64,
		StartBytes:        1 << 20,
		ResultAge:         5 * time.Minute,
		SnapshotInterval:  10 * time.Second,
		FillRelationships: 10_000,
	}
}

// Draw returns random thresholds, each either low or as in production.
func Draw(random *rand.Rand) *Set {
	d := Default()
	return &Set{
		Evaluator:         DrawEvaluator(random),
		GapKeys:           oneOf(random, 4, 8, d.GapKeys),
		MaxListed:         oneOf(random, 2, d.MaxListed),
		GapsChanges:       oneOf(random, 1, 8, d.GapsChanges),
		FilterUpdates:     oneOf(random, 1, 16, d.FilterUpdates),
		LoaderEntries:     oneOf(random, 2, 32, d.LoaderEntries),
		MemTableBytes:     oneOf[int64](random, 1<<20, 2<<20),
		GraphFileBytes:    oneOf(random, 1, 1, d.GraphFileBytes),
		GraphVersions:     oneOf(random, 1, 3, d.GraphVersions),
		MergeBytes:        oneOf(random, 1, 1, d.MergeBytes),
		FirstRewind:       oneOf(random, 1, d.FirstRewind),
		StartBytes:        oneOf(random, 1, d.StartBytes),
		TrailingEntries:   oneOf[uint64](random, 1, 8, 0),
		SnapshotInterval:  oneOf(random, 20*time.Millisecond, d.SnapshotInterval),
		FillRelationships: oneOf(random, 0, d.FillRelationships),
		ResultAge:         d.ResultAge,       // a lower one would only hide the cache from tests
		LevelZeroTables:   d.LevelZeroTables, // a fixed one would keep tests from reaching bulk mode
		KeyHistoryBytes:   oneOf(random, 1, 100, d.KeyHistoryBytes),
		EmptyRangeKeys:    oneOf(random, 1, 3, d.EmptyRangeKeys),
	}
}

// DrawEvaluator is Draw for the evaluators alone.
func DrawEvaluator(random *rand.Rand) Evaluator {
	d := Default().Evaluator
	return Evaluator{
		PauseEvery:   oneOf(random, 1, 3),
		Expensive:    oneOf(random, 0, 3, 1024),
		FanOut:       oneOf(random, 0, 0, 1, 4),
		Credit:       oneOf(random, 0, 4, 1000),
		ProbeCost:    oneOf(random, 0, 8),
		FirstTurn:    oneOf(random, 1, 1, 16),
		OperandReads: oneOf(random, 0, 1, 8, 1000),
		ScanShare:    oneOf(random, 0, 1),
		DenseWords:   oneOf(random, 0, 4),
		RaceShare:    oneOf(random, 0, 0, 4),
		Walk: Walk{
			FanOut:   oneOf(random, 0, 0, d.Walk.FanOut),
			Credit:   oneOf(random, 0, 24, d.Walk.Credit),
			PerVisit: oneOf(random, 1, d.Walk.PerVisit),
			Probes:   oneOf(random, 0, 1, d.Walk.Probes),
			MaxFound: oneOf(random, 3, d.Walk.MaxFound, d.Walk.MaxFound),
		},
		MaxOneByOne: oneOf(random, 0, d.MaxOneByOne),
		MaxResolved: oneOf(random, 4, d.MaxResolved),
		MinBlamed:   oneOf(random, 1, d.MinBlamed),
		MaxToggled:  oneOf(random, 1, d.MaxToggled),

		RevocationDelay: time.Minute, // a shorter one would let a busy machine change the number of revisions
	}
}

func oneOf[T any](random *rand.Rand, values ...T) T { return values[random.IntN(len(values))] }
