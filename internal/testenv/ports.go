package testenv

import (
	"fmt"
	"math/rand/v2"
	"net"
	"testing"
)

// This range is below the ephemeral ports, which the system gives to any connection or listener.
// TestDocs uses lower ports, and the browser tests higher ones.
const minPort, maxPort = 21500, 23999

// FreeAddresses reserves n loopback addresses until the test ends. Use them for a server that
// starts later or restarts, and for an address that must refuse connections.
func FreeAddresses(t testing.TB, n int) (addresses []string) {
	for _, port := range freePorts(t, n) {
		addresses = append(addresses, fmt.Sprint("127.0.0.1:", port))
	}
	return addresses
}

// freePorts holds the UDP port of the same number as a lock between test processes.
func freePorts(t testing.TB, n int) (ports []int) {
	for _, offset := range rand.Perm(maxPort - minPort + 1) {
		if len(ports) == n {
			return ports
		}
		address := fmt.Sprint("127.0.0.1:", minPort+offset)
		lock, err := net.ListenPacket("udp", address)
		if err != nil {
			continue
		}
		t.Cleanup(func() { _ = lock.Close() })
		if canListen(address) {
			ports = append(ports, minPort+offset)
		}
	}
	t.Fatalf("fewer than %d ports from %d to %d are free", n, minPort, maxPort)
	return nil
}

func canListen(address string) bool {
	l, err := net.Listen("tcp", address)
	return err == nil && l.Close() == nil
}
