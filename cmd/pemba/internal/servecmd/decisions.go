package servecmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/pflag"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/request/decisionlog"
	"github.com/pemba-authz/pemba/server"
)

// decisionFlags are the settings of the decision log as they are given.
type decisionFlags struct {
	to      string // "": there is none
	denied  bool
	sample  float64
	paths   bool
	hide    []string
	keyFile string
}

// Where decisions go that go to no file.
const (
	toStdout = "stdout"
	toOTLP   = "otlp"
)

func (f *decisionFlags) declare(flags *pflag.FlagSet) {
	flags.StringVar(&f.to, "decision-log", "", "where to log each decision, as a line of JSON: a file (reopened on SIGHUP), stdout, or otlp for the collector of --otlp-endpoint")
	flags.BoolVar(&f.denied, "decision-log-denied", false, "log only decisions other than allow")
	flags.Float64Var(&f.sample, "decision-log-sample", 1, "decision log sampling ratio, above 0 and at most 1")
	flags.BoolVar(&f.paths, "decision-log-paths", false, "log the relationships that allow each decision; each takes a second check, in the background")
	flags.StringSliceVar(&f.hide, "decision-log-hide", nil, "type whose ids are replaced by a hash in the decision log, such as user; the names of callers are then hashed too; may be repeated")
	flags.StringVar(&f.keyFile, "decision-log-key", "", "file with the key of the hash of --decision-log-hide, at least 16 bytes; the same on all nodes")
}

// faults returns what does not go together.
func (f *decisionFlags) faults(collector string) []error {
	var faults []error
	if f.to == "" && (f.denied || f.sample != 1 || f.paths || len(f.hide) > 0 || f.keyFile != "") {
		faults = append(faults, errors.New("the --decision-log-… flags require --decision-log"))
	}
	if !(f.sample > 0 && f.sample <= 1) {
		faults = append(faults, fmt.Errorf("--decision-log-sample %v: must be above 0 and at most 1", f.sample))
	}
	if f.to == toOTLP && collector == "" {
		faults = append(faults, errors.New("--decision-log otlp: requires --otlp-endpoint"))
	}
	if (len(f.hide) > 0) != (f.keyFile != "") {
		faults = append(faults, errors.New("--decision-log-hide and --decision-log-key must be used together: with an unkeyed hash, ids can be guessed"))
	}
	return faults
}

// config returns the settings of the log, without its destination.
func (f *decisionFlags) config() (decisionlog.Config, error) {
	c := decisionlog.Config{Denied: f.denied, Sample: f.sample, Paths: f.paths, Hide: f.hide}
	if f.keyFile == "" {
		return c, nil
	}
	var err error
	if c.Key, err = readHashKey(f.keyFile); err != nil {
		return c, fmt.Errorf("--decision-log-key: %w", err)
	}
	return c, nil
}

// openDecisions begins the decision log of a node, nil if there is none. stdout is where
// the program prints.
func (f *serveFlags) openDecisions(ctx context.Context, node string, stdout io.Writer, logger *slog.Logger) (*decisionlog.Log, error) {
	d := &f.decisions
	if d.to == "" {
		return nil, nil
	}
	c, err := d.config()
	if err != nil {
		return nil, err
	}
	c.Node = node
	c.Failing = func(err error) { logger.Warn("decisions cannot be logged", "to", d.to, "error", err) }
	c.Dropped = func(n uint64) {
		logger.Warn("decisions were dropped: the sink of the decision log fails or is too slow", "to", d.to, "dropped", n)
	}
	c.ReopenFailed = func(err error) {
		logger.Warn("the decision log could not be reopened; the old file stays in use", "to", d.to, "error", err)
	}
	switch d.to {
	case toStdout:
		c.To = decisionlog.ToWriter(stdout)
	case toOTLP:
		var described *server.Resource
		if described, err = server.NewResource(cli.BuildVersion().Version, node); err == nil {
			c.To, err = decisionlog.ToOTLP(ctx, decisionlog.OTLPConfig{Endpoint: f.otlpEndpoint, Insecure: f.otlpInsecure, Resource: described})
		}
	default:
		c.To, err = decisionlog.ToFile(d.to)
	}
	if err != nil {
		return nil, fmt.Errorf("--decision-log %s: %w", d.to, err)
	}
	log, err := decisionlog.Open(c)
	if err != nil {
		return nil, cli.Usagef("--decision-log: %w", err)
	}
	return log, nil
}

// reopenDecisions begins a new file whenever the process is told that the old one was
// moved away, until ctx ends.
func reopenDecisions(ctx context.Context, log *decisionlog.Log) {
	hup := make(chan os.Signal, 1)
	signal.Notify(hup, syscall.SIGHUP)
	go func() {
		defer signal.Stop(hup)
		for {
			select {
			case <-hup:
				log.Reopen()
			case <-ctx.Done():
				return
			}
		}
	}()
}
