package graphindex

import (
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/testenv/faketime"
)

func TestUnusedResultsExpireOnlyAfterWrites(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		for _, writes := range []uint64{0, 1} {
			c := &resultCache{maxBytes: minCacheBytes, maxAge: time.Minute}
			used := cacheKey{revision: 1, key: 1}
			unused := cacheKey{revision: 1, key: 2}
			c.put(used, true, 0)
			c.put(unused, true, 0)
			for i := range uint64(3) {
				time.Sleep(c.maxAge)
				c.put(cacheKey{revision: 1 + (i+1)*writes}, true, 0)
				if c.get(used) == nil {
					t.Fatal("a result in use was evicted")
				}
			}
			if kept := c.get(unused) != nil; kept != (writes == 0) {
				t.Errorf("with %d writes a minute, the unused result is kept: %t", writes, kept)
			}
		}
	})
}
