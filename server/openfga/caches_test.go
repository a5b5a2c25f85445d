package openfga

import (
	"strconv"
	"testing"

	"github.com/pemba-authz/pemba/internal/testenv"
)

func TestCachesFollowTheMemoryLimit(t *testing.T) {
	const limit, entries, modelBytes = 4 << 20, 1000, 100 << 10
	c := newCaches(limit)
	for i := range entries {
		c.stores.Set(strconv.Itoa(i), &knownStore{})
		c.models.Set(digest{byte(i), byte(i >> 8)}, compiledModel{bytes: modelBytes})
	}
	testenv.Eventually(t, "the caches are within their shares of the limit", func() bool {
		var stores, models int
		for i := range entries {
			if _, ok := c.stores.Get(strconv.Itoa(i)); ok {
				stores += bytesPerStore
			}
			if _, ok := c.models.Get(digest{byte(i), byte(i >> 8)}); ok {
				models += modelBytes
			}
		}
		return stores > 0 && stores <= limit/16 && models > 0 && models <= limit/4
	})
}
