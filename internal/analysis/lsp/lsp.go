// Package lsp serves editors with the Language Server Protocol. It reports the
// problems of a schema or a validation file, explains names, finds their uses, and
// completes text. All of this comes from the compiler; the package has no rules of
// the language itself.
//
// lsp.go keeps the open files and dispatches requests. wire.go has the messages,
// document.go the texts and their places, and names.go the uses of names.
// diagnose.go, complete.go, look.go and change.go answer the requests. model.go finds
// the problems of OpenFGA models.
package lsp

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/url"
	"path/filepath"
	"runtime"
	"strings"
	"sync"

	"go.lsp.dev/jsonrpc2"

	"github.com/pemba-authz/pemba/internal/format/fgafile"
	"github.com/pemba-authz/pemba/internal/format/validationfile"
)

// Config configures the server.
type Config struct {
	Version string // of the program

	// NewValidationFile returns the suite for a file. The suite decides how to compile
	// schemas, and which other files a validation file can refer to.
	NewSuite func(path string) *validationfile.ValidationFile
}

// Serve serves one editor until the connection or ctx ends.
func Serve(ctx context.Context, c Config, in io.Reader, out io.Writer) error {
	s := &server{config: c, open: map[string]*document{}, changed: make(chan struct{}, 1), waiting: map[string]bool{}}
	s.conn = jsonrpc2.NewConn(jsonrpc2.NewStream(pipe{in, out}), jsonrpc2.WithCodec(codec{}))
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s.exit = cancel
	var diagnosing sync.WaitGroup
	diagnosing.Go(func() { s.diagnose(ctx) })
	s.conn.Go(ctx, s.handle)
	select {
	case <-s.conn.Done():
	case <-ctx.Done(): // the goroutine that reads stdin may still be blocked
	}
	cancel()
	diagnosing.Wait()
	if ctx.Err() != nil && s.left {
		return nil
	}
	select {
	case <-s.conn.Done():
		return s.conn.Err()
	default:
		return nil
	}
}

// pipe joins stdin and stdout to one stream.
type pipe struct {
	io.Reader
	io.Writer
}

func (pipe) Close() error { return nil }

// codec uses the standard library for JSON, which accepts the unknown fields and
// nulls that editors send.
type codec struct{}

func (codec) Marshal(v any) ([]byte, error)      { return json.Marshal(v) }
func (codec) Unmarshal(text []byte, v any) error { return json.Unmarshal(text, v) }

type server struct {
	config Config
	conn   jsonrpc2.Conn
	exit   context.CancelFunc
	left   bool // the editor has sent exit

	mu      sync.Mutex
	open    map[string]*document // by URI
	waiting map[string]bool      // URIs of the files to check
	changed chan struct{}

	interrupt context.CancelFunc // ends the running checks, which an edit makes obsolete; nil before the first
}

// handle answers one message. Messages are handled one after the other.
func (s *server) handle(_ context.Context, r *jsonrpc2.Request) (any, error) {
	switch r.Method() {
	case "initialize":
		return s.initialize(), nil
	case "shutdown":
		return nil, nil
	case "exit":
		s.left = true
		s.exit()
		return nil, nil
	case "textDocument/didOpen", "textDocument/didChange", "textDocument/didClose":
		return nil, s.change(r.Method(), r.Params())
	}
	answer, known := answers[r.Method()]
	if !known {
		if !r.IsCall() { // unknown notifications can be ignored
			return nil, nil
		}
		return nil, jsonrpc2.Errorf(jsonrpc2.MethodNotFound, "%s is not supported", r.Method())
	}
	var p params
	if err := json.Unmarshal(r.Params(), &p); err != nil {
		return nil, jsonrpc2.Errorf(jsonrpc2.InvalidParams, "%v", err)
	}
	s.mu.Lock()
	d := s.open[p.TextDocument.URI]
	s.mu.Unlock()
	if d == nil {
		return nil, jsonrpc2.Errorf(jsonrpc2.InvalidParams, "%s is not open", p.TextDocument.URI)
	}
	if fgafile.IsModelFile(d.path) { // the answers know only the schema language
		return nil, nil
	}
	result, err := answer(s, d, &p)
	if refused, ok := errors.AsType[*refusal](err); ok {
		return nil, jsonrpc2.Errorf(requestFailed, "%s", refused.msg)
	}
	return result, err
}

// requestFailed is the error code of the protocol for a valid request that cannot
// be carried out.
const requestFailed = -32803

// refusal explains why a request cannot be carried out.
type refusal struct{ msg string }

func (r *refusal) Error() string { return r.msg }

// answers are the handlers of requests about an open file.
var answers = map[string]func(*server, *document, *params) (any, error){
	"textDocument/completion":     (*server).complete,
	"textDocument/hover":          (*server).hover,
	"textDocument/definition":     (*server).definition,
	"textDocument/references":     (*server).references,
	"textDocument/documentSymbol": (*server).symbols,
	"textDocument/prepareRename":  (*server).prepareRename,
	"textDocument/rename":         (*server).rename,
	"textDocument/formatting":     (*server).format,
	"textDocument/codeAction":     (*server).fixes,
}

func (s *server) initialize() any {
	return map[string]any{
		"serverInfo": map[string]string{"name": "pemba", "version": s.config.Version},
		"capabilities": map[string]any{
			"textDocumentSync":           map[string]any{"openClose": true, "change": 1}, // 1: the editor sends whole texts
			"completionProvider":         map[string]any{"triggerCharacters": []string{":", "#", "@", ">", "|", " "}},
			"hoverProvider":              true,
			"definitionProvider":         true,
			"referencesProvider":         true,
			"documentSymbolProvider":     true,
			"renameProvider":             map[string]any{"prepareProvider": true},
			"documentFormattingProvider": true,
			"codeActionProvider":         map[string]any{"codeActionKinds": []string{"quickfix"}},
		},
	}
}

// change updates the open files after a notification.
func (s *server) change(method string, text []byte) error {
	var p struct {
		TextDocument struct {
			URI     string
			Version int
			Text    string
		}
		ContentChanges []struct{ Text string }
	}
	if err := json.Unmarshal(text, &p); err != nil {
		return nil // notifications have no answer that could report the error
	}
	uri := p.TextDocument.URI
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case method == "textDocument/didClose":
		delete(s.open, uri)
	case method == "textDocument/didOpen":
		s.open[uri] = newDocument(uri, p.TextDocument.Version, p.TextDocument.Text)
	case len(p.ContentChanges) > 0:
		s.open[uri] = newDocument(uri, p.TextDocument.Version, p.ContentChanges[len(p.ContentChanges)-1].Text)
	}
	s.waiting[uri] = true
	if s.interrupt != nil {
		s.interrupt()
	}
	select {
	case s.changed <- struct{}{}:
	default:
	}
	return nil
}

// pathOf returns the path of a file on this machine. For a text that is not saved
// yet, it returns the URI.
func pathOf(uri string) string {
	u, err := url.Parse(uri)
	if err != nil || u.Scheme != "file" {
		return uri
	}
	if runtime.GOOS != "windows" {
		return u.Path
	}
	if u.Host != "" { // a share
		return `\\` + u.Host + filepath.FromSlash(u.Path)
	}
	return filepath.FromSlash(strings.TrimPrefix(u.Path, "/"))
}
