package main

import (
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	gotoken "go/token"
	"io"
	"maps"
	"net/http"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/testenv"
)

type documentedMetric struct {
	kind, help string
	labels     []string
}

// stringLiterals returns the string literals in n, except those in function literals.
func stringLiterals(n ast.Node) (all []string) {
	ast.Inspect(n, func(n ast.Node) bool {
		if l, ok := n.(*ast.BasicLit); ok && l.Kind == gotoken.STRING {
			s, _ := strconv.Unquote(l.Value) // the parser has validated it
			all = append(all, s)
		}
		_, function := n.(*ast.FuncLit)
		return !function
	})
	return all
}

var (
	metricDeclaration = regexp.MustCompile(`^(?:\w+\n)?([a-z0-9_]+)\n([A-Z0-9].* .*)((?:\n[a-z_]+)*)$`)
	metricFamily      = regexp.MustCompile(`NewDesc\((?:"(pemba_\w+)"\s*\+\s*)?[\w.]+, [\w.]+, (?:\[\]string\{"(\w+)"\})?`)
)

// declaredMetrics finds the calls and table rows that consist of a name, a help text and labels.
// TestDocsMetrics verifies the result against a server.
func declaredMetrics(t *testing.T, sources []string) map[string]documentedMetric {
	all := map[string]documentedMetric{}
	for _, source := range sources {
		if !strings.Contains(source, "prometheus") {
			continue
		}
		file, err := parser.ParseFile(gotoken.NewFileSet(), "", source, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for _, decl := range file.Decls {
			ast.Inspect(decl, func(n ast.Node) bool {
				// A table's loop or a local helper may add a prefix and a label.
				var callee, family string
				switch n := n.(type) {
				case *ast.CompositeLit:
					family = source[n.End()-1 : decl.End()-1]
				case *ast.CallExpr:
					callee = source[n.Pos()-1 : n.Lparen-1]
					_, family, _ = strings.Cut(source[decl.Pos()-1:n.Pos()-1], callee+" := func")
				default:
					return true
				}
				m := metricDeclaration.FindStringSubmatch(strings.Join(stringLiterals(n), "\n"))
				if m == nil {
					return true
				}
				name, labels, kind := m[1], m[3], "gauge"
				if f := metricFamily.FindStringSubmatch(family); f != nil {
					name, labels = f[1]+name, labels+" "+f[2]
				}
				if !strings.HasPrefix(name, "pemba_") && !strings.HasPrefix(name, "grpc_") {
					return true
				}
				if callee == "measure" || strings.Contains(callee, "Histogram") {
					kind = "histogram"
				} else if strings.HasSuffix(name, "_total") || name == "pemba_raft_applied_index" {
					kind = "counter"
				}
				all[name] = documentedMetric{kind, m[2], slices.Sorted(strings.FieldsSeq(labels))}
				return false
			})
		}
	}
	return all
}

func metricReference(t *testing.T, sources []string) string {
	text := "# Metrics\n\nPrometheus metrics are served at `/metrics` on `--metrics-addr`. Some appear only when their feature is in use; `pemba_sync_*` come from `pemba sync`, and `pemba_source_*` other than the lag, the last repair and the kept relationships from `pemba source follow`. " +
		"A histogram has the series `_bucket`, `_sum` and `_count`. The standard `go_*` and `process_*` metrics are not listed. For alerts, see the [runbook](../operate/runbook.md).\n" +
		"\n| Metric | Type | Labels | Description |\n|---|---|---|---|\n"
	all := declaredMetrics(t, sources)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		m, labels := all[name], ""
		if len(m.labels) > 0 {
			labels = "`" + strings.Join(m.labels, "`, `") + "`"
		}
		text += fmt.Sprintf("| `%s` | %s | %s | %s |\n", name, m.kind, labels, referenceCell(m.help))
	}
	return text
}

// TestDocsMetrics requires the reference to have every scraped metric, with its type and labels.
func TestDocsMetrics(t *testing.T) {
	const free = "127.0.0.1:0"
	c := exec.Command("pemba", "serve", "-o", "jsonl", "--data-dir", t.TempDir(), "--backup-to", t.TempDir(),
		"--grpc-addr", free, "--http-addr", free, "--metrics-addr", free, "--raft-addr", free)
	node := &background{cmd: c}
	c.Env, c.Stderr = []string{"PEMBA_CACHE_SIZE=16MiB"}, &node.stderr
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("%v\n%s", err, node.stderr.String())
		}
	}
	body := func(r *http.Response, err error) string {
		must(err)
		text, err := io.ReadAll(r.Body)
		must(err)
		must(r.Body.Close())
		return string(text)
	}
	out, err := c.StdoutPipe()
	must(err)
	testenv.Bind(c)
	must(c.Start())
	defer node.kill()
	var at printedAddresses
	must(json.NewDecoder(out).Decode(&at))
	// Some series appear only after a call.
	body(http.Post(at.HTTP+"/v1/schema/read", "application/json", strings.NewReader(`{"unknown":1}`)))
	scrape := body(http.Get(at.Metrics))
	families := regexp.MustCompile(`(?m)^# TYPE (\w+) (\w+)\n(.*)`).FindAllStringSubmatch(scrape, -1)
	if len(families) == 0 {
		t.Fatalf("the scrape has no metrics: %s", scrape)
	}
	declared, label := declaredMetrics(t, referenceSources(t)), regexp.MustCompile(`[{,](\w+)="`)
	for _, f := range families {
		if strings.HasPrefix(f[1], "go_") || strings.HasPrefix(f[1], "process_") {
			continue
		}
		var labels []string
		for _, m := range label.FindAllStringSubmatch(f[3], -1) {
			if m[1] != "le" {
				labels = append(labels, m[1])
			}
		}
		if m := declared[f[1]]; m.kind != f[2] || !slices.Equal(m.labels, labels) {
			t.Errorf("%s is a %s with labels %v, but declaredMetrics found %+v", f[1], f[2], labels, m)
		}
	}
}
