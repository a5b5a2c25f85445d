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

func TestAsManyCopiesFitAsModels(t *testing.T) {
	const limit, modelBytes = 4 << 20, 100 << 10
	const fitting = limit / 4 / modelBytes
	c := newCaches(limit)
	for i := range 10 * fitting {
		c.copies.Set(copyKey{digest: digest{byte(i)}}, compiledModel{bytes: modelBytes / copiesPerModel})
	}
	testenv.Eventually(t, "the surplus is evicted", func() bool { return c.copies.Len() == fitting })
}
