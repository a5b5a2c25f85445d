package peer

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/net/dns/dnsmessage"

	peerv1 "github.com/pemba-authz/pemba/server/api/pemba/peer/v1"
)

// dnsMode is how a nameServer responds.
type dnsMode struct {
	silent bool
	code   dnsmessage.RCode
	delay  time.Duration
	host   byte // the answer is 127.0.0.host
}

// nameServer gives every name the same address.
type nameServer struct {
	mode     atomic.Pointer[dnsMode]
	resolver *net.Resolver
}

func newNameServer(t *testing.T) *nameServer {
	t.Helper()
	socket, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = socket.Close() })
	s := &nameServer{resolver: &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		return net.Dial("udp", socket.LocalAddr().String())
	}}}
	s.mode.Store(&dnsMode{host: 1})
	go func() {
		for {
			packet := make([]byte, 1500)
			size, from, err := socket.ReadFrom(packet)
			if err != nil {
				return
			}
			mode := s.mode.Load()
			var m dnsmessage.Message
			if mode.silent || m.Unpack(packet[:size]) != nil {
				continue
			}
			m.Header = dnsmessage.Header{ID: m.ID, Response: true, Authoritative: true, RCode: mode.code}
			if q := m.Questions[0]; q.Type == dnsmessage.TypeA && mode.code == dnsmessage.RCodeSuccess {
				m.Answers = []dnsmessage.Resource{{
					Header: dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class},
					Body:   &dnsmessage.AResource{A: [4]byte{127, 0, 0, mode.host}},
				}}
			}
			if response, err := m.Pack(); err == nil {
				time.AfterFunc(mode.delay, func() { _, _ = socket.WriteTo(response, from) })
			}
		}
	}()
	return s
}

// startNamed starts a member that advertises a name.
func startNamed(t *testing.T, c Config, name, listen string) *Network {
	t.Helper()
	c.Listen = listen
	c.Advertise = name + ":0"
	n := start(t, c, nil)
	n.Serve(&service{state: func(context.Context) (*peerv1.StateResponse, error) {
		return &peerv1.StateResponse{Name: name, Address: n.Address()}, nil
	}})
	return n
}

func TestDialWhileDNSIsDown(t *testing.T) {
	ca := newAuthority(t)
	wildcard := member()
	wildcard.DNSNames = []string{"*.peers.test"}
	for _, withTLS := range []bool{false, true} {
		for outage, mode := range map[string]dnsMode{
			"silent":   {silent: true},
			"refusing": {code: dnsmessage.RCodeRefused},
			"failing":  {code: dnsmessage.RCodeServerFailure},
		} {
			t.Run(fmt.Sprintf("%s,tls=%t", outage, withTLS), func(t *testing.T) {
				t.Parallel()
				var config Config
				if withTLS {
					config = ca.files(t, wildcard, ca)
				}
				dns := newNameServer(t)
				config.resolver = dns.resolver
				a := start(t, config, nil)
				b := startNamed(t, config, "b.peers.test", "127.0.0.1:0")
				answers(t, a, b.Address(), "b.peers.test")

				dns.mode.Store(&mode)
				if _, err := dialLog(a, b.Address()); err != nil {
					t.Fatalf("at the same IP address: %v", err)
				}

				if err := b.Close(); err != nil {
					t.Fatal(err)
				}
				other := startNamed(t, config, "c.peers.test", b.Listening())
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				if _, err := a.dial(ctx, b.Address(), a.log); err == nil {
					t.Fatal("another member at that IP address was taken for the first")
				}

				if err := other.Close(); err != nil {
					t.Fatal(err)
				}
				startNamed(t, config, "b.peers.test", b.Listening())
				if _, err := dialLog(a, b.Address()); err != nil {
					t.Fatalf("after the member has returned: %v", err)
				}
			})
		}
	}
}

func TestDNSOverridesLastKnownAddress(t *testing.T) {
	dns := newNameServer(t)
	limits := defaultTimes()
	limits.dial = patience
	a := start(t, Config{resolver: dns.resolver, times: limits}, nil)
	b := startNamed(t, Config{}, "b.peers.test", "127.0.0.1:0")
	answers(t, a, b.Address(), "b.peers.test")
	if err := b.Close(); err != nil {
		t.Fatal(err)
	}
	silent, err := net.Listen("tcp", b.Listening())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = silent.Close() }()

	dns.mode.Store(&dnsMode{code: dnsmessage.RCodeNameError})
	if _, err := dialLog(a, b.Address()); err == nil || !strings.Contains(err.Error(), "no such host") {
		t.Errorf("a name that does not exist: %v", err)
	}

	// The answer comes late, while the attempt at the old address hangs.
	moved := strings.Replace(b.Listening(), "127.0.0.1", "127.0.0.2", 1)
	startNamed(t, Config{}, "b.peers.test", moved)
	dns.mode.Store(&dnsMode{host: 2, delay: 2 * resolvePatience})
	if _, err := dialLog(a, b.Address()); err != nil {
		t.Fatalf("after the member has moved: %v", err)
	}
	if via, _ := a.lastKnown.get(b.Address()); via != moved {
		t.Errorf("the last known address is %s, want %s", via, moved)
	}
}

func TestLastKnownForgetsTheOldest(t *testing.T) {
	var known lastKnown
	for i := range 2 * maxLastKnown {
		known.put(route{address: "stays:1", host: "stays"}, "127.0.0.1:1")
		known.put(route{address: fmt.Sprint("leaves:", i), host: "leaves"}, "127.0.0.1:2")
	}
	_, stays := known.get("stays:1")
	_, oldest := known.get("leaves:0")
	if !stays || oldest || len(known.routes) != maxLastKnown {
		t.Errorf("%d routes; has the one in use: %t; has the oldest: %t", len(known.routes), stays, oldest)
	}
}
