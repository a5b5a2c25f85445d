package testenv

import (
	"fmt"
	"net"
	"testing"
)

// FreeAddresses returns n different loopback addresses on which nothing listens.
func FreeAddresses(t testing.TB, n int) (addresses []string) {
	for _, port := range freePorts(t, n) {
		addresses = append(addresses, fmt.Sprint("127.0.0.1:", port))
	}
	return addresses
}

func freePorts(t testing.TB, n int) (ports []int) {
	for range n {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = l.Close() }() // only at the end, so that the ports differ
		ports = append(ports, l.Addr().(*net.TCPAddr).Port)
	}
	return ports
}
