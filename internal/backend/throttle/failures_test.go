package throttle

import (
	"net/netip"
	"testing"
	"time"
)

func TestAddressesShareNoRecord(t *testing.T) {
	failures := NewFailures(time.Now)
	valid := netip.MustParseAddr("192.0.2.1")
	failures.Record(valid).Succeeded()
	if failures.Record(valid) == failures.Record(netip.MustParseAddr("198.51.100.1")) {
		t.Error("an address has the record of another with the same last byte")
	}
}
