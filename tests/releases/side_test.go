package releases

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/pemba-authz/pemba/internal/testenv"
)

// side is one tree's server, commands and embedded application in one scenario.
type side struct {
	programs
	ctx context.Context
	dir string // the working directory of all its processes

	server      *process
	application *process // nil until it is needed
	endpoint    string
	url         string
	conn        *grpc.ClientConn
	http        *http.Client
	exitedCPU   time.Duration // of the processes that have ended

	allowsGain bool // only during the action of allowingGain

	// In a cluster, the side itself is the first leader.
	followers []*side
	token     string // of the key that makes the side's requests

	// Names that each side chooses for itself.
	mark    *v1.ZedToken // of an earlier revision
	store   string       // the id of the OpenFGA store
	company *company     // of the current case in the portal
}

// process is a running program that reads and writes JSON.
type process struct {
	*exec.Cmd
	input  *json.Encoder
	output *json.Decoder
	log    string // the file of its standard error
}

// startSide starts a server in a new directory below parent. The caller must stop it.
func startSide(ctx context.Context, p programs, parent string, flags ...string) (*side, error) {
	dir, err := os.MkdirTemp(parent, "side")
	if err != nil {
		return nil, err
	}
	s := &side{programs: p, ctx: ctx, dir: dir, http: &http.Client{Transport: &http.Transport{}}}
	if err := s.serve(flags); err != nil {
		s.stop()
		return nil, err
	}
	return s, nil
}

func (s *side) serve(flags []string) error {
	args := []string{"serve", "-o", "jsonl", "--data-dir", "data", "--node-name", "one", "--log-level", "error"}
	for _, listener := range []string{"grpc", "http", "metrics", "raft"} {
		args = append(args, "--"+listener+"-addr=127.0.0.1:0")
	}
	var err error
	s.server, err = s.start(s.pemba, append(args, flags...)...)
	if err != nil {
		return err
	}
	var addresses struct{ GRPC, HTTP string }
	if err := s.server.receive(&addresses); err != nil {
		return err
	}
	s.endpoint = addresses.GRPC
	s.url = "http://" + strings.TrimPrefix(addresses.HTTP, "http://")
	s.conn, err = grpc.NewClient(s.endpoint, grpc.WithNoProxy(),
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32)))
	if err != nil {
		return err
	}
	for deadline := time.Now().Add(time.Minute); !s.ready(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			return fmt.Errorf("%s is not ready after a minute", s.server)
		}
	}
	return nil
}

func (s *side) ready() bool {
	response, err := s.http.Get(s.url + "/readyz")
	if err != nil {
		return false
	}
	_ = response.Body.Close()
	return response.StatusCode == http.StatusOK
}

func (s *side) stop() {
	if s.conn != nil {
		_ = s.conn.Close()
	}
	s.http.CloseIdleConnections()
	for _, p := range s.running() {
		_ = p.Process.Kill()
		_ = p.Wait() // reports the signal
		s.charge(p.Cmd)
	}
}

func (s *side) running() []*process {
	return slices.DeleteFunc([]*process{s.server, s.application}, func(p *process) bool { return p == nil })
}

// charge adds the CPU time of a process that has ended.
func (s *side) charge(cmd *exec.Cmd) {
	if state := cmd.ProcessState; state != nil {
		s.exitedCPU += state.UserTime() + state.SystemTime()
	}
}

// prepare passes on no environment: the user's variables and contexts could select another
// server, and the Makefile's settings of the garbage collector would change the CPU time.
func (s *side) prepare(program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(s.ctx, program, args...)
	cmd.Dir = s.dir
	cmd.Env = []string{"HOME=" + s.dir, "XDG_CONFIG_HOME=" + s.dir, "TMPDIR=" + s.dir}
	if s.token != "" {
		cmd.Env = append(cmd.Env, "PEMBA_TOKEN="+s.token)
	}
	testenv.Bind(cmd)
	return cmd
}

func (s *side) start(program string, args ...string) (*process, error) {
	log, err := os.CreateTemp(s.dir, filepath.Base(program)+"-*.log")
	if err != nil {
		return nil, err
	}
	defer func() { _ = log.Close() }()
	cmd := s.prepare(program, args...)
	cmd.Stderr = log
	input, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	output, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	return &process{Cmd: cmd, input: json.NewEncoder(input), output: json.NewDecoder(output), log: log.Name()}, nil
}

func (p *process) receive(value any) error {
	err := p.output.Decode(value)
	if err == nil {
		return nil
	}
	log, _ := os.ReadFile(p.log)
	return fmt.Errorf("reading from %s: %w\n%s", p.Cmd, err, log)
}

// local runs a command that uses no server, and returns its standard output.
func (s *side) local(args ...string) ([]byte, error) {
	var stderr strings.Builder
	cmd := s.prepare(s.pemba, args...)
	cmd.Stderr = &stderr
	output, err := cmd.Output()
	s.charge(cmd)
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return nil, &refusal{code: exit.String(), message: strings.TrimSpace(stderr.String())}
	}
	return output, err
}

// command runs a command on the side's server, and returns the JSON values that it prints.
func (s *side) command(args ...string) ([]any, error) {
	output, err := s.local(slices.Concat(args, []string{"--endpoint", s.endpoint, "--insecure", "-o", "jsonl"})...)
	if err != nil {
		return nil, err
	}
	return decodeAll(bytes.NewReader(output))
}

func decodeAll(input io.Reader) ([]any, error) {
	values := []any{}
	decoder := json.NewDecoder(input)
	for {
		var value any
		err := decoder.Decode(&value)
		if errors.Is(err, io.EOF) {
			return values, nil
		}
		if err != nil {
			return nil, err
		}
		values = append(values, value)
	}
}

// embedded calls a method of the application in host/.
func (s *side) embedded(method string, values object, arguments ...string) (any, error) {
	if s.application == nil {
		p, err := s.start(s.host, "embedded")
		if err != nil {
			return nil, err
		}
		s.application = p
	}
	if err := s.application.input.Encode(object{"Method": method, "Arguments": arguments, "Values": values}); err != nil {
		return nil, err
	}
	var response struct {
		Result any
		Error  string
	}
	if err := s.application.receive(&response); err != nil {
		return nil, err
	}
	if response.Error != "" {
		return nil, &refusal{code: "error", message: response.Error}
	}
	return response.Result, nil
}
