package store

import "bytes"

// gaps finds ranges of the forward index in which nothing is stored, so that one
// seek answers for many keys. Large transactions mostly add new relationships whose
// keys are close together. gaps remembers only the last range, and gives up if it
// saves too little.
type gaps struct {
	rev  Revision
	all  view         // of all versions, including those after rev
	walk *versionScan // over them

	known bool
	from  []byte // nothing is stored from this key
	to    []byte // up to this one; nil: up to the end of the index

	asked, seeks int
	givenUp      bool
}

const (
	gapsTried   = 32 // seeks before deciding whether it pays
	gapsPay     = 4  // keys that a seek has to answer for on average
	gapsVersion = 64 // versions without a stored key that a seek skips at most
)

// gaps returns the gaps at a revision, nil if there are too few changes to be worth
// it. The caller must close it, but may use it again afterwards.
func (b *backend) gaps(rev Revision, changes int) *gaps {
	if changes < b.config.Thresholds.GapsChanges {
		return nil
	}
	// When a log is applied again there are versions after rev, and a scan at rev
	// would skip all of them one by one.
	return &gaps{rev: rev, all: b.view(^Revision(0))}
}

func (g *gaps) close() {
	if g != nil && g.walk != nil {
		g.walk.close()
		g.walk = nil
	}
}

// free reports whether it is known that a key is not stored.
func (g *gaps) free(key []byte) bool {
	return g.look(key)
}

// freePrefix reports whether it is known that no stored key has this prefix.
func (g *gaps) freePrefix(prefix []byte) bool {
	return g.look(prefix) && !bytes.HasPrefix(g.to, prefix)
}

// covers reports whether a key is in the last gap.
func (g *gaps) covers(key []byte) bool {
	return g.known && bytes.Compare(g.from, key) <= 0 && (g.to == nil || bytes.Compare(key, g.to) < 0)
}

// look reports whether a key is in a gap. It seeks unless the last gap answers.
func (g *gaps) look(key []byte) bool {
	if g == nil || g.givenUp {
		return false
	}
	g.asked++
	if g.covers(key) {
		return true
	}
	g.givenUp = g.seeks >= gapsTried && g.asked < gapsPay*g.seeks
	if g.givenUp {
		return false
	}
	if g.walk == nil {
		var err error
		if g.walk, err = g.all.scanVersions([]byte{tableForward}); err != nil {
			return false // the caller reads the key, and gets the error
		}
	}
	g.seeks++
	g.known = true
	g.from = append(g.from[:0], key...)
	g.to = g.walk.present(key, g.rev, gapsVersion)
	return g.covers(key)
}
