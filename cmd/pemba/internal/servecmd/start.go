package servecmd

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"time"
)

// ownDataDir is where `pemba serve` keeps its data when it is not told, "" when it has to
// be told: a server that others reach, or that is one of several, is set up with care.
func (f *serveFlags) ownDataDir() string {
	if !loopback(f.grpcAddr) || !loopback(f.httpAddr) || f.cluster.clustered() {
		return ""
	}
	base := os.Getenv("XDG_DATA_HOME")
	if home, err := os.UserHomeDir(); base == "" && err == nil && runtime.GOOS == "linux" {
		base = filepath.Join(home, ".local", "share")
	}
	if base == "" {
		var err error
		if base, err = os.UserConfigDir(); err != nil {
			return ""
		}
	}
	if !filepath.IsAbs(base) {
		return ""
	}
	return filepath.Join(base, "pemba", "data")
}

// firstLook bounds how long the start waits to learn whether there is a schema.
const firstLook = 2 * time.Second

// advice says where the data of a server lies, who may call it and, as long as it has
// no schema, how to begin. It is for people: programs are told the addresses.
func (n *daemon) advice(ctx context.Context, f *serveFlags) string {
	var b strings.Builder
	data := f.dataDir
	if f.inMemory {
		data = "in memory, discarded at shutdown"
	}
	scheme := "http"
	if n.secure {
		scheme = "https"
	}
	fmt.Fprintf(&b, "\n  console  %s://%s/console/\n  data     %s\n  keys     ", scheme, fromHere(n.http.Addr().String()), data)
	open := !f.authConfig(nil).Enabled()
	switch {
	case f.unauthenticated:
		b.WriteString("none is needed; anyone who reaches the server has full access")
	case open:
		b.WriteString("none is needed; only this machine reaches the server")
	case len(f.foreign.keys) > 0:
		fmt.Fprintf(&b, "as set by %s", f.foreign.source())
	case f.keyFile != "":
		fmt.Fprintf(&b, "those in %s", f.keyFile)
	default:
		b.WriteString("as configured")
	}
	ctx, cancel := context.WithTimeout(ctx, firstLook)
	defer cancel()
	if f.cluster.expect > 1 || len(f.cluster.join) > 0 {
		return b.String()
	}
	if has, err := hasSchema(ctx, n.replica); has || err != nil {
		return b.String()
	}
	access := "PEMBA_ENDPOINT=" + fromHere(n.grpc.Addr().String())
	if !n.secure {
		access += " PEMBA_INSECURE=true"
	}
	if !open {
		access += " PEMBA_TOKEN=KEY"
	}
	fmt.Fprintf(&b, `

There is no schema yet. In another terminal:
  export %s
  echo 'definition user {} definition document { relation viewer: user }' | pemba schema write -
  pemba relationship create document:plan viewer user:bo
  pemba check document:plan viewer user:bo`, access)
	return b.String()
}

// fromHere returns where this machine reaches a server that listens at addr, which may
// stand for all addresses of the machine.
func fromHere(addr string) string {
	if _, port, err := net.SplitHostPort(addr); err == nil && anyHost(addr) {
		return net.JoinHostPort("localhost", port)
	}
	return addr
}
