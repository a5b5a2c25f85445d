package backup

import (
	"encoding/hex"
	"hash"
	"sync"
)

// checksum hashes lines on another processor. Without instructions for SHA-256, that takes
// as long as parsing them.
type checksum struct {
	hash    hash.Hash
	lines   []byte // being collected
	earlier []byte // being hashed meanwhile
	hashing sync.WaitGroup
}

const checksumBuffer = 256 << 10

func (c *checksum) addLine(text []byte) {
	c.lines = append(append(c.lines, text...), '\n')
	if len(c.lines) >= checksumBuffer {
		c.flush()
	}
}

func (c *checksum) flush() {
	c.hashing.Wait()
	c.lines, c.earlier = c.earlier[:0], c.lines
	c.hashing.Go(func() { c.hash.Write(c.earlier) })
}

// String returns the checksum of all lines, as a backup has it.
func (c *checksum) String() string {
	c.flush()
	c.hashing.Wait()
	return hex.EncodeToString(c.hash.Sum(nil))
}
