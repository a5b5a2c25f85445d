package servecmd

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/server"
)

// demoFlags say where the demo listens and how much it makes.
type demoFlags struct {
	grpcAddr, httpAddr, metricsAddr, modelerAddr string
	size                                         demoSize
	history                                      bool
}

func DemoCommand(a *cli.App) *cobra.Command {
	var f demoFlags
	c := &cobra.Command{
		Use:   "demo",
		Short: "Run a demo company with the portal, the console and a service",
		Long: `Serves example data from memory, until it is interrupted. It first prints a check to try.
Then it creates a company in the Customer Portal, and starts Modeler Services, a service that
uses Pemba. It prints a revocation to try, their addresses, three accounts and a tour.`,
		Args: cli.ExactArgs(0, ""),
		RunE: func(c *cobra.Command, _ []string) error {
			f.avoidBusyPorts(c.Flags())
			return runDemo(c.Context(), a, &f)
		},
	}
	c.Flags().StringVar(&f.grpcAddr, "grpc-addr", "127.0.0.1:50051", "gRPC listen address")
	c.Flags().StringVar(&f.httpAddr, "http-addr", "127.0.0.1:8080", "HTTP and console listen address")
	c.Flags().StringVar(&f.metricsAddr, "metrics-addr", "127.0.0.1:9090", "metrics listen address")
	c.Flags().StringVar(&f.modelerAddr, "modeler-addr", "127.0.0.1:8090", "address of Modeler Services")
	c.Flags().IntVar(&f.size.users, "users", 200, "number of users, at least 20")
	c.Flags().IntVar(&f.size.models, "models", 60, "number of models, at least 2")
	c.Flags().IntVar(&f.size.diagrams, "diagrams", 400, "number of diagrams")
	c.Flags().BoolVar(&f.history, "history", true, "give the company six weeks of sign-ins and changes; with --history=false it is new, and starts faster")
	return withoutClientFlags(c)
}

// avoidBusyPorts replaces each default port that is in use with a free one.
func (f *demoFlags) avoidBusyPorts(flags *pflag.FlagSet) {
	for name, addr := range map[string]*string{"grpc-addr": &f.grpcAddr, "http-addr": &f.httpAddr, "metrics-addr": &f.metricsAddr, "modeler-addr": &f.modelerAddr} {
		if flags.Changed(name) {
			continue
		}
		if _, err := freeAddr(*addr); err != nil {
			*addr = "127.0.0.1:0"
		}
	}
}

// demoFill and demoFillUser bound how long the company takes to be made, the second for
// each user.
const (
	demoFill     = 5 * time.Minute
	demoFillUser = 50 * time.Millisecond
)

// runDemo serves until ctx ends.
func runDemo(ctx context.Context, a *cli.App, f *demoFlags) (err error) {
	if f.size.users < 20 || f.size.models < 2 || f.size.diagrams < 0 {
		return cli.Usagef("a company must have at least 20 users and 2 models")
	}
	log := cli.NewLogger(a.Stderr, "error", "auto")
	a.LogLibraries(log)
	var serve serveFlags
	flags := pflag.NewFlagSet("demo", pflag.ContinueOnError)
	serve.declare(flags)
	serve.inMemory = true
	serve.portal.on = true
	serve.plaintext = true // it has no TLS, and its keys protect only invented data
	serve.cacheSize = a.CacheSize
	serve.retention = a.Retention
	serve.retentionRevisions = a.RetentionRevisions
	serve.grpcAddr = f.grpcAddr
	serve.httpAddr = f.httpAddr
	serve.metricsAddr = f.metricsAddr
	dir, err := os.MkdirTemp("", "pemba-demo-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	started := false
	defer func() {
		// Ctrl-C is the normal way to stop, so the calls that it cancels are not failures.
		if !started && ctx.Err() != nil {
			a.Note("the demo was interrupted")
			err = nil
		}
	}()
	operatorKey, serviceKey, err := demoKeys(filepath.Join(dir, "keys"))
	if err != nil {
		return err
	}
	serve.keyFile = filepath.Join(dir, "keys")
	s, err := serve.settings(ctx, log)
	if err != nil {
		return err
	}
	s.replica.Store.Retention, s.replica.Store.RetentionRevisions = a.ExplicitRetention(a.Root.PersistentFlags().Changed)
	s.server.Settings = inForce(flags, demoOrigins(flags))
	clock := &demoClock{}
	if f.history {
		clock.behind.Store(int64(demoDays * demoDay))
	}
	s.replica.Now = clock.now
	s.server.Now = clock.now
	s.replica.MaxClockSkew = -1 // the demo's clock jumps on purpose
	n := &daemon{log: log, grace: serve.grace}
	if err := n.start(ctx, &serve, s); err != nil {
		return errors.Join(err, n.stop())
	}
	defer func() { err = errors.Join(err, n.stop()) }()
	d := &demo{
		App: a, size: f.size, consoleURL: n.url(n.http) + "/console/", grpc: n.grpc.Addr().String(), operatorKey: operatorKey,
		history: f.history, clock: clock, flushAudit: n.portal.FlushAudit,
	}
	if d.modelerAddr, err = freeAddr(f.modelerAddr); err != nil {
		return fmt.Errorf("--modeler-addr %s: %w", f.modelerAddr, err)
	}
	filling, cancel := context.WithTimeout(ctx, demoFill+time.Duration(f.size.users)*demoFillUser)
	defer cancel()
	var code string
	select {
	case code = <-n.codes:
	case err := <-n.failed:
		return err
	case <-filling.Done():
		return errors.New("the portal did not start")
	}
	if err := d.fill(filling, code); err != nil {
		return fmt.Errorf("creating the company: %w", err)
	}
	modeler, err := d.startModeler(ctx, n.url(n.http), serviceKey)
	if err != nil {
		return err
	}
	started = true
	d.tour()
	err = n.run(ctx, func(string) error { return nil })
	return errors.Join(err, modeler())
}

// demoOrigins says which settings of the server the demo has chosen.
func demoOrigins(flags *pflag.FlagSet) map[string]origin {
	chosen := map[string]origin{}
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Value.String() != f.DefValue {
			chosen[f.Name] = origin{server.FromCommandLine, "pemba demo"}
		}
	})
	return chosen
}

// demoKeys makes a key for looking around as an operator, and one for the
// service, and the file of their hashes.
func demoKeys(file string) (operator, service string, err error) {
	operator, first, err := server.NewKey("demo", server.RoleAdmin)
	if err != nil {
		return "", "", err
	}
	service, second, err := server.NewKey("modeler", server.RoleCheck)
	if err != nil {
		return "", "", err
	}
	return operator, service, os.WriteFile(file, []byte(first+"\n"+second+"\n"), 0o600)
}

// freeAddr returns an address with a port that is free at the moment in place of 0.
func freeAddr(addr string) (string, error) {
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return "", err
	}
	return l.Addr().String(), l.Close()
}

// startModeler starts Modeler Services as a process of its own, and waits until it
// serves. The function that it returns waits for its end.
func (d *demo) startModeler(ctx context.Context, publicURL, key string) (stop func() error, err error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	c := exec.CommandContext(ctx, self, "demo-modeler", "--addr", d.modelerAddr, "--issuer", publicURL+"/oidc",
		"--client-id", d.clientID, "--portal-url", d.consoleURL, "--endpoint", d.grpc, "--insecure")
	c.Env = append(os.Environ(), modelerSecretEnv+"="+d.clientSecret, modelerKeyEnv+"="+key)
	said, err := c.StderrPipe()
	if err != nil {
		return nil, err
	}
	c.Cancel = func() error { return c.Process.Signal(os.Interrupt) }
	c.WaitDelay = 10 * time.Second
	if err := c.Start(); err != nil {
		return nil, fmt.Errorf("starting Modeler Services: %w", err)
	}
	serves := make(chan struct{})
	ended := make(chan error, 1)
	go func() {
		d.passOn(said, func() { close(serves) })
		ended <- c.Wait()
	}()
	stop = func() error {
		if err := <-ended; err != nil && ctx.Err() == nil {
			return fmt.Errorf("the Modeler Services process: %w", err)
		}
		return nil
	}
	select {
	case <-serves:
		return stop, nil
	case err := <-ended:
		return nil, fmt.Errorf("the Modeler Services process exited during startup: %w", errors.Join(err, ctx.Err()))
	}
}

// passOn repeats what Modeler Services says, but for the line that it serves, for which
// it calls serves: the tour has the address, and is what should be read last.
func (d *demo) passOn(said io.Reader, serves func()) {
	lines := bufio.NewReader(said)
	for waits := true; ; {
		line, err := lines.ReadString('\n')
		if waits && strings.HasPrefix(line, modelerServes) {
			waits = false
			serves()
		} else {
			_, _ = io.WriteString(d.Stderr, line)
		}
		if err != nil {
			return
		}
	}
}

// tour says where everything is and what to try.
func (d *demo) tour() {
	_, _ = fmt.Fprintf(d.Stdout, `serving
  Console            %s
  Modeler Services   http://%s/
  gRPC               %s

Accounts of this run
  administrator        %-34s %s
  subscription owner   %-34s %s
  editor               %-34s %s
  operator's API key   %s

After the check above, a two-minute tour of the portal
  1. Sign in to the console as the administrator: Home says what needs attention.
  2. Users: search for “claims”, open a user, and see what they may do and why.
  3. Modeler: search for “%s”, open it, and select Share. Make somebody
     contributor, and see what it replaces.
  4. In another browser open Modeler Services as the editor: open “%s”, check out its
     first diagram, draw a step, save.
  5. Back in the console make the editor a contributor. In the other browser change and
     save again: refused, at once, with the reason and who can restore access.
  6. Audit log: who did what, from where, and which relationships allowed it.
  7. Check, in the workbench: user:ana, edit, risk_model:flood. It also takes users' names.
  8. Changes: the key “demo” deleted the readers of all reports by mistake. Select Undo,
     and see who regains access.

Until Ctrl-C.
`, d.consoleURL, d.modelerAddr, d.grpc,
		d.admin.email, d.admin.password, d.owner.email, d.owner.password, d.editor.email, d.editor.password, d.operatorKey,
		d.modelName, d.modelName)
}

// ownCommand returns the word that runs this program from any directory of a POSIX shell.
func ownCommand() string {
	self, err := os.Executable()
	if err != nil {
		self = os.Args[0]
	}
	return cli.ShellWord(self)
}
