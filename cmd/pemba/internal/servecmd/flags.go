package servecmd

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backup/archive"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/lib/netaddr"
	"github.com/pemba-authz/pemba/internal/portal"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/server"
)

// serveFlags are the settings of a server as they are given. To add a flag, add a field
// here or in the struct of its topic (cluster.go, portal.go, …), declare it in
// the declare method beside the others, and check and use it in settings. Its PEMBA_ variable
// and its key in the file of settings follow from its name. List a secret in secretFlags
// (cli/app_secrets.go). Test it in testdata/script/serve at the top of the repository.
// Describe it in docs/ beside the flags of its topic, and add a line to CHANGELOG.md.
type serveFlags struct {
	config             string
	inForce            []server.Setting // the settings, for those who ask
	dataDir, cacheSize string           // of all commands
	retention          time.Duration
	retentionRevisions uint64

	backup                          backupFlags
	inMemory                        bool
	bootstrap                       []string
	updateSchema                    bool
	grpcAddr, httpAddr, metricsAddr string
	public                          string
	origins                         []string
	authZEN                         authZENFlags
	openFGA                         openFGAFlags
	portal                          portalFlags
	cluster                         clusterFlags
	decisions                       decisionFlags

	keys                                []string
	keyFile                             string
	oidcIssuer, oidcAudience, oidcClaim string
	unauthenticated, plaintext          bool
	oidcRoles, oidcAliases              []string
	tlsCert, tlsKey, tlsClientCA        string
	foreign                             foreignAuth

	otlpEndpoint        string
	otlpInsecure        bool
	traceRatio          float64
	logLevel, logFormat string

	memory       string
	maxLog       string
	maxTokenWait time.Duration
	mismatch     string
	grace        time.Duration
	limits       server.Limits
	engine       engine.Limits
	maxImport    int
}

// settings are the parsed and checked flags.
type settings struct {
	replica replica.Config
	server  server.Config
	tls     *tls.Config // nil: plain text
	authZEN server.AuthZENConfig
	first   first
	archive *archive.Config // nil: no continuous backup
	mailer  portal.Mailer   // nil: administrators pass on one-time links
}

func (f *serveFlags) declare(flags *pflag.FlagSet) {
	flags.StringVar(&f.config, configFlag, "", "YAML file with settings")
	flags.BoolVar(&f.inMemory, "in-memory", false, "keep everything in memory and nothing on disk, instead of --data-dir")
	flags.StringArrayVar(&f.bootstrap, "bootstrap", nil, "validation file, OpenFGA store file, schema (.zed) or relationships (.txt) to load into a new store; may be repeated")
	flags.BoolVar(&f.updateSchema, "bootstrap-update-schema", false, "at every start, replace the stored schema by that of --bootstrap, except for the parts of scoped keys; relationships are loaded at the first start only")
	flags.StringVar(&f.grpcAddr, "grpc-addr", "127.0.0.1:50051", "gRPC listen address")
	flags.StringVar(&f.httpAddr, "http-addr", "127.0.0.1:8080", "address of the JSON gateway, AuthZEN and health")
	flags.StringVar(&f.metricsAddr, "metrics-addr", "127.0.0.1:9090", "address of Prometheus metrics, which need no key, and of pprof, which needs an admin key beyond loopback")
	f.backup.declare(flags)
	flags.StringVar(&f.public, "public-url", "", "external URL of the HTTP server (default: --http-addr)")
	flags.StringSliceVar(&f.origins, "cors-origin", nil, "origin whose pages may call the JSON gateway and AuthZEN from a browser, with a token, such as https://app.example.com; * is any; may be repeated")
	f.authZEN.declare(flags)
	f.openFGA.declare(flags)
	f.portal.declare(flags)
	f.cluster.declare(flags)
	f.declareAuth(flags)
	f.declareObservation(flags)
	f.decisions.declare(flags)
	f.declareLimits(flags)
}

// mismatches are the words of --mismatch-zed-token-behavior.
var mismatches = []string{
	server.MismatchFullConsistency: "full-consistency",
	server.MismatchMinLatency:      "min-latency",
	server.MismatchError:           "error",
}

// settings parses and checks the flags. Its error names every fault.
func (f *serveFlags) settings(ctx context.Context, log *slog.Logger) (*settings, error) {
	var faults []error
	fault := func(format string, args ...any) { faults = append(faults, fmt.Errorf(format, args...)) }
	if !f.inMemory && f.dataDir == "" {
		fault("no store specified: pass --data-dir DIR, or --in-memory for a temporary store")
	}
	for _, addr := range []struct{ flag, value string }{
		{"grpc-addr", f.grpcAddr}, {"http-addr", f.httpAddr}, {"metrics-addr", f.metricsAddr}, {"raft-addr", f.cluster.raft},
	} {
		if err := checkAddr(addr.value); err != nil {
			fault("--%s %q: %w", addr.flag, addr.value, err)
		}
	}
	faults = slices.Concat(faults, f.portal.faults(), f.exposure(), f.cluster.faults(f.inMemory, replica.Begun(f.dataDir)))
	if err := f.positive(); err != nil {
		faults = append(faults, err)
	}
	cache, err := cli.ParseSize("cache-size", f.cacheSize)
	if err != nil {
		faults = append(faults, err)
	}
	mismatch := slices.Index(mismatches, f.mismatch)
	if mismatch < 0 {
		fault("--mismatch-zed-token-behavior %q: must be one of %s", f.mismatch, strings.Join(mismatches, ", "))
	}
	faults = append(faults, f.checkObservation()...)
	faults = append(faults, f.originFaults()...)
	faults = append(faults, f.cluster.sharedCAFaults(f.tlsClientCA)...)
	faults = append(faults, f.decisions.faults(f.otlpEndpoint)...)
	f.limits.Engine = f.engine
	f.limits.Import = f.maxImport
	if f.limits.Memory, err = memoryLimit(f.memory); err != nil {
		faults = append(faults, err)
	}
	if f.cacheSize == "" {
		cache = cacheWithin(cache, f.limits.Memory)
	}
	s := &settings{
		replica: replica.Config{
			Dir: f.dataDir, InMemory: f.inMemory, Logger: log, MaxTokenWait: f.maxTokenWait, MaxImport: f.maxImport, OwnsRetention: true, LongRetention: f.portal.on,
			RefuseAfterPause: true,
			Store:            store.Config{CacheBytes: cache, MemoryLimit: f.limits.Memory, Retention: f.retention, RetentionRevisions: f.retentionRevisions},
		},
		server: server.Config{
			Logger: log, Limits: f.limits, MismatchedToken: server.MismatchedToken(max(mismatch, 0)),
			Version: cli.BuildVersion().Version, MaxStaleness: f.cluster.maxStaleness,
		},
	}
	if f.inMemory {
		s.replica.Dir = ""
	}
	if s.replica.MaxLogBytes, err = cli.ParseSize("max-log-size", f.maxLog); err != nil || f.maxLog == "" || s.replica.MaxLogBytes < 1<<20 {
		fault("--max-log-size %q: must be a size of at least 1MiB, such as 128MiB", f.maxLog)
	}
	if err := f.cluster.settle(&s.replica); err != nil {
		faults = append(faults, err)
	}
	if s.server.Backups, s.archive, err = f.backups(log); err != nil {
		faults = append(faults, err)
	}
	s.replica.MayBootstrap = f.bootstrapGuard(s.archive)
	s.replica.BuiltinSchema = portal.Schema
	if s.server.Auth, err = f.auth(log); err != nil {
		faults = append(faults, err)
	}
	s.server.LocalOnly = s.server.Auth == nil && !f.unauthenticated
	var names []error
	s.server.LocalReads = f.openFGA.localReads
	s.server.StaleReads = !f.cluster.consistentReads
	s.server.OpenFGA, names = f.openFGA.config()
	faults = append(faults, names...)
	s.authZEN, names = f.authZEN.config()
	faults = append(faults, names...)
	if s.server.TrustedProxies, err = f.portal.proxies(); err != nil {
		faults = append(faults, err)
	}
	if s.mailer, err = f.portal.mailer(); err != nil {
		faults = append(faults, err)
	}
	if s.server.TLS, err = f.tls(log); err != nil {
		faults = append(faults, err)
	} else if s.server.TLS != nil {
		s.tls = s.server.TLS.Config
	}
	s.first, err = readBootstrap(ctx, f.bootstrap)
	if ctx.Err() != nil {
		return nil, ctx.Err()
	} else if err != nil {
		faults = append(faults, err)
	} else if len(s.first.stores) > 0 && s.server.OpenFGA.Off {
		faults = append(faults, errors.New("--bootstrap has an OpenFGA store file, but --openfga=false turns that API off"))
	} else if f.updateSchema && strings.TrimSpace(s.first.schema) == "" {
		fault("--bootstrap-update-schema needs --bootstrap with a schema")
	} else if f.updateSchema && f.portal.on {
		fault("--bootstrap-update-schema would remove the definitions of --portal: use pemba schema write")
	}
	s.first.update = f.updateSchema
	if err := errors.Join(faults...); err != nil {
		return nil, cli.Usagef("%w", err)
	}
	return s, nil
}

// originFaults names what is wrong with the origins of --cors-origin.
func (f *serveFlags) originFaults() []error {
	var faults []error
	for _, origin := range f.origins {
		if err := server.CheckOrigin(origin); err != nil {
			faults = append(faults, fmt.Errorf("--cors-origin %q: %w", origin, err))
		}
		if origin == server.AnyOrigin && !f.authConfig(nil).Enabled() {
			faults = append(faults, errors.New("--cors-origin *: without keys, an issuer or client certificates any web page opened on this machine would have full access; list the allowed origins"))
		}
	}
	return faults
}

func checkAddr(addr string) error {
	_, port, err := net.SplitHostPort(addr)
	if err != nil {
		return errors.New("the address must be HOST:PORT, such as 127.0.0.1:50051")
	}
	if n, err := strconv.Atoi(port); err != nil || n < 0 || n > 65535 {
		return errors.New("the port must be a number from 0 to 65535; 0 selects a free port")
	}
	return nil
}

// warnings are settings that work and are rarely meant.
func (f *serveFlags) warnings() []string {
	var warnings []string
	if limit := f.limits.Memory; limit > 0 && limit < minAdvisedMemory {
		warnings = append(warnings, "the memory limit is below 128MiB: the node may respond very slowly or refuse requests; set --memory-limit to 256MiB or more")
	}
	if f.unauthenticated {
		warnings = append(warnings, "--allow-unauthenticated: anyone who reaches --grpc-addr or --http-addr can read and change everything")
	}
	if f.cluster.peerInsecure {
		warnings = append(warnings, "--peer-insecure: anyone who reaches --raft-addr controls the cluster; let only nodes reach it")
	}
	if f.advertisesWildcard() {
		warnings = append(warnings, "the public URL is a wildcard address, which clients cannot reach, but links, the OpenID issuer and discovery documents name it: set --public-url to the address that users see, such as https://authz.example.com")
	}
	if f.portal.rawWrites {
		warnings = append(warnings, "--portal-raw-writes: writes that bypass the portal are not audited; remove the flag after the repair")
	}
	if f.backup.newCluster {
		warnings = append(warnings, "remove --bootstrap-new-cluster once the cluster is running: with it, nodes that lose their disks serve an empty cluster")
	}
	if f.backup.key != "" && f.backup.dir == "" && f.backup.to == "" {
		warnings = append(warnings, "--backup-key has no effect without --backup-to or --backup-dir")
	}
	for _, key := range f.keys {
		if server.GuessableKey(key) {
			warnings = append(warnings, "a preshared key is short enough to be guessed; `pemba key create` generates strong keys")
			break
		}
	}
	return warnings
}

// advertisesWildcard reports whether the host of the public URL stands for all of a machine.
func (f *serveFlags) advertisesWildcard() bool {
	if f.public == "" {
		return anyHost(f.httpAddr)
	}
	public, err := url.Parse(f.public)
	return err == nil && public.Host != "" && netaddr.Unspecified(public.Hostname())
}

// loopback reports whether only this machine reaches an address.
func loopback(addr string) bool {
	host, _, err := net.SplitHostPort(addr)
	return err == nil && netaddr.Loopback(host)
}

func (f *serveFlags) publicURL(secure bool, addr net.Addr) string {
	switch {
	case f.public != "":
		return f.public
	case secure:
		return "https://" + addr.String()
	}
	return "http://" + addr.String()
}
