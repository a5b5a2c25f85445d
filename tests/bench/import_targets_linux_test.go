package bench_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	fga "github.com/openfga/api/proto/openfga/v1"
	"github.com/openfga/language/pkg/go/transformer"
)

const (
	targetSchema = `definition user {}
definition doc {
	relation viewer: user
	relation blocked: user
	permission view = viewer - blocked
}`
	targetModel = `model
  schema 1.1
type user
type doc
  relations
    define viewer: [user]
    define blocked: [user]
    define view: viewer but not blocked`
)

// BenchmarkImportTargets imports the same 200,000 lines into the main schema and into a store, each on a
// new server. It reports the medians of the server's CPU time and of the command's memory.
func BenchmarkImportTargets(b *testing.B) {
	binary := program(b)
	file := writeImportFile(b, 200_000)
	var cpu, memory [2][]float64 // of the main schema and of the store
	for b.Loop() {
		for i := range cpu {
			d := deploy(b, binary, 1)
			importer := exec.Command(binary, "relationship", "import", file, "--insecure", "--endpoint", d.grpcAddress)
			if i == 0 {
				writer := exec.Command(binary, "schema", "write", "-", "--insecure", "--endpoint", d.grpcAddress)
				writer.Stdin = strings.NewReader(targetSchema)
				must(b, writer.Run())
			} else {
				importer.Args = append(importer.Args, "--store", d.createStore(b))
			}
			before := d.cpuTime(b)
			memory[i] = append(memory[i], runForPeakMB(b, importer))
			cpu[i] = append(cpu[i], (d.cpuTime(b) - before).Seconds())
		}
	}
	for unit, figures := range map[string][2][]float64{"server-cpu-s": cpu, "command-MB": memory} {
		main := slices.Sorted(slices.Values(figures[0]))[b.N/2]
		store := slices.Sorted(slices.Values(figures[1]))[b.N/2]
		b.ReportMetric(main, "main-"+unit)
		b.ReportMetric(store/main, "store/main-"+unit)
	}
}

// writeImportFile gives each document nine viewers and a ban.
func writeImportFile(b *testing.B, lines int) (path string) {
	var text strings.Builder
	random := rand.New(rand.NewPCG(1, 2))
	for i := range lines {
		relation := "viewer"
		if i%10 == 9 {
			relation = "blocked"
		}
		fmt.Fprintf(&text, "doc:d%d#%s@user:u%d\n", i/10, relation, 10*random.IntN(5000)+i%10)
	}
	path = filepath.Join(b.TempDir(), "relationships.txt")
	must(b, os.WriteFile(path, []byte(text.String()), 0o600))
	return path
}

func (d *deployment) createStore(b *testing.B) (id string) {
	client := fga.NewOpenFGAServiceClient(d.dial(b, nil, ""))
	created, err := client.CreateStore(b.Context(), &fga.CreateStoreRequest{Name: "docs"})
	must(b, err)
	types := transformer.MustTransformDSLToProto(targetModel).TypeDefinitions
	_, err = client.WriteAuthorizationModel(b.Context(), &fga.WriteAuthorizationModelRequest{StoreId: created.Id, SchemaVersion: "1.1", TypeDefinitions: types})
	must(b, err)
	return created.Id
}

// runForPeakMB polls, because the figure that wait4(2) returns includes the memory of this process.
func runForPeakMB(b *testing.B, cmd *exec.Cmd) float64 {
	var output strings.Builder
	cmd.Stderr = &output
	must(b, cmd.Start())
	exited := make(chan error)
	go func() { exited <- cmd.Wait() }()
	peak := 0.0
	for {
		select {
		case err := <-exited:
			if err != nil {
				b.Fatalf("%s: %v\n%s", cmd, err, output.String())
			}
			return peak / 1024
		case <-time.After(5 * time.Millisecond):
			status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", cmd.Process.Pid)) // it may just have exited
			if _, rest, found := strings.Cut(string(status), "VmHWM:"); found {
				_, err := fmt.Sscan(rest, &peak)
				must(b, err)
			}
		}
	}
}
