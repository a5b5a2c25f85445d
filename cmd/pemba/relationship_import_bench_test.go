package main

import (
	"bufio"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/testenv/clitest"
)

var benchScale = flag.Int("scale", 1, "multiplies the data of the benchmarks")

// BenchmarkImportFile imports a file of 200,000 relationships into a new directory, and
// again, saves a backup and restores it. It also makes a first load of the file.
func BenchmarkImportFile(b *testing.B) {
	size := 200_000 * *benchScale
	dir := b.TempDir()
	file, schema, saved := filepath.Join(dir, "relationships.txt"), filepath.Join(dir, "schema.zed"), filepath.Join(dir, "saved.backup")
	f, err := os.Create(file)
	if err != nil {
		b.Fatal(err)
	}
	w := bufio.NewWriter(f)
	for i := range size {
		_, _ = fmt.Fprintf(w, "document:document-%d#viewer@user:user-%d\n", i/10, i*7919%100_003) // the error comes again
	}
	if err := w.Flush(); err != nil {
		b.Fatal(err)
	}
	if err := f.Close(); err != nil {
		b.Fatal(err)
	}
	if err := os.WriteFile(schema, []byte(clitest.SmallSchema), 0o600); err != nil {
		b.Fatal(err)
	}
	took := map[string]time.Duration{}
	round := 0
	for b.Loop() {
		round++
		data, restored := filepath.Join(dir, fmt.Sprint("data", round)), filepath.Join(dir, fmt.Sprint("restored", round))
		loaded := filepath.Join(dir, "loaded")
		for _, step := range [][]string{
			{"first", "relationship", "import", file, "--schema", schema, "--data-dir", loaded},
			{"schema", "schema", "write", schema, "--data-dir", data},
			{"import", "relationship", "import", file, "--data-dir", data},
			{"again", "relationship", "import", file, "--data-dir", data},
			{"backup", "backup", "create", saved, "--data-dir", data},
			{"restore", "backup", "restore", saved, "--data-dir", restored},
		} {
			var stderr strings.Builder
			began := time.Now()
			if code := run(step[1:], strings.NewReader(""), io.Discard, &stderr); code != cli.ExitOK {
				b.Fatalf("%s: exit code %d: %s", step[1:], code, &stderr)
			}
			took[step[0]] += time.Since(began)
		}
		for _, name := range []string{data, restored, saved, loaded} {
			if err := os.RemoveAll(name); err != nil {
				b.Fatal(err)
			}
		}
	}
	for _, name := range []string{"import", "again", "backup", "restore"} {
		b.ReportMetric(float64(round*size)/took[name].Seconds(), name+"/s")
	}
	b.ReportMetric(took["first"].Seconds()/took["import"].Seconds(), "first/import")
	b.ReportMetric(0, "ns/op")
}
