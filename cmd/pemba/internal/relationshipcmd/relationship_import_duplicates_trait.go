package relationshipcmd

import (
	"encoding/json"
	"hash/maphash"
	"math"
	"math/big"
	"net/netip"
	"strconv"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/lib/timeparse"
	"github.com/pemba-authz/pemba/internal/protocol/relproto"
	"github.com/pemba-authz/pemba/schema"
)

// hashTrait is the same for all spellings of a trait, which must be valid in the schema.
func hashTrait(seed maphash.Seed, s *schema.Schema, t *engine.Trait) uint64 {
	if t == nil {
		return 0
	}
	hash := hashPair(seed, hashTime(seed, t.Expires), maphash.String(seed, t.Caveat))
	if len(t.Context) == 0 {
		return hash
	}
	for name, value := range t.Context {
		item := itemType(s.Caveat(t.Caveat), name)
		hash += hashPair(seed, maphash.String(seed, name), hashValue(seed, item, value)) // a sum has no order
	}
	return hash
}

// itemType returns the type of a parameter or, if that is a collection, of its innermost items.
func itemType(c *schema.Caveat, name string) string {
	for _, p := range c.Params {
		if p.Name != name {
			continue
		}
		item := p.Type
		for item.Arg != nil {
			item = *item.Arg
		}
		return item.Name
	}
	return "any"
}

// hashValue hashes a value from a JSON decoder. Each kind of value has its own tag.
func hashValue(seed maphash.Seed, item string, value any) uint64 {
	var hash uint64
	switch value := value.(type) {
	case map[string]any:
		for name, v := range value {
			hash += hashPair(seed, maphash.String(seed, name), hashValue(seed, item, v))
		}
		return hashPair(seed, '{', hash)
	case []any:
		for _, v := range value {
			hash = hashPair(seed, hash, hashValue(seed, item, v))
		}
		return hashPair(seed, '[', hash)
	case json.Number:
		return hashPair(seed, '0', hashNumber(seed, string(value)))
	case string:
		return hashText(seed, item, value)
	case bool:
		return hashPair(seed, 't', maphash.Comparable(seed, value))
	}
	return hashPair(seed, 'n', 0)
}

// hashText hashes a string as the value that a caveat makes of it.
func hashText(seed maphash.Seed, item, text string) uint64 {
	switch item {
	case "int", "uint", "double":
		return hashValue(seed, item, json.Number(text))
	case "timestamp":
		if t, err := timeparse.ParseTime(text); err == nil {
			return hashTime(seed, t)
		}
	case "duration":
		if d, err := timeparse.ParseDuration(text); err == nil {
			return maphash.Comparable(seed, d)
		}
	case "ipaddress":
		if address, err := netip.ParseAddr(text); err == nil {
			text = address.Unmap().String()
		}
	}
	return hashPair(seed, '"', maphash.String(seed, text))
}

// hashNumber is as exact as the server: it compares doubles, except where they would round an integer.
func hashNumber(seed maphash.Seed, text string) uint64 {
	f, err := strconv.ParseFloat(text, 64)
	if err == nil && math.Abs(f) <= relproto.MaxExact {
		return maphash.Comparable(seed, f)
	}
	if err == nil { // which bounds the exponent
		if exact, ok := new(big.Rat).SetString(text); ok {
			text = exact.String()
		}
	}
	return maphash.String(seed, text)
}

func hashTime(seed maphash.Seed, t time.Time) uint64 {
	return hashPair(seed, uint64(t.Unix()), uint64(t.Nanosecond()))
}

func hashPair(seed maphash.Seed, a, b uint64) uint64 {
	return maphash.Comparable(seed, [2]uint64{a, b})
}
