package testenv

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
)

// recorder notes how a test ended.
type recorder struct {
	testing.TB
	ended chan string
}

func (r recorder) Fatalf(format string, args ...any) { r.end("FAIL "+format, args) }
func (r recorder) Skipf(format string, args ...any)  { r.end("SKIP "+format, args) }

func (r recorder) end(format string, args []any) {
	r.ended <- fmt.Sprintf(format, args...)
	runtime.Goexit()
}

func TestOutcomes(t *testing.T) {
	polls := 0
	for want, test := range map[string]func(testing.TB){
		"PASS": func(t testing.TB) { Eventually(t, "the third poll", func() bool { polls++; return polls == 3 }) },
		"FAIL timed out after 1m0s waiting until never": func(t testing.TB) { Eventually(t, "never", func() bool { return false }) },
		"SKIP pemba-absent is not on PATH: install it":  func(t testing.TB) { Tool(t, "pemba-absent", "it") },
	} {
		synctest.Test(t, func(t *testing.T) {
			r := recorder{t, make(chan string)}
			go func() { test(r); r.ended <- "PASS" }()
			if got := <-r.ended; got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		})
	}
}

func TestSeed(t *testing.T) {
	for _, name := range strings.Fields("PEMBA_SEED PEMBA_SOAK PEMBA_CHAOS") {
		t.Setenv(name, "")
	}
	if seed := Seed(t); seed != 1 {
		t.Errorf("the default seed is %d", seed)
	}
	t.Setenv("PEMBA_SOAK", "1s")
	if first, second := Seed(t), Seed(t); first == second {
		t.Errorf("a soak run got seed %d twice", first)
	}
	t.Setenv("PEMBA_SEED", "7")
	if seed := Seed(t); seed != 7 {
		t.Errorf("PEMBA_SEED=7 gives %d", seed)
	}
}

func TestMutationsRepeatAndDiffer(t *testing.T) {
	inputs := [][]any{{"document:plan#viewer@user:ana", []byte("0123456789")}, {"", []byte(nil)}}
	run := func() (all []string) {
		r := rand.New(rand.NewPCG(1, 0))
		for range 1000 {
			all = append(all, fmt.Sprintf("%q", mutateInput(r, inputs)))
		}
		return all
	}
	first := run()
	if !slices.Equal(first, run()) {
		t.Error("one seed gave two sequences")
	}
	slices.Sort(first)
	if n := len(slices.Compact(first)); n < 600 {
		t.Errorf("only %d of 1,000 mutations differ", n)
	}
}

func TestFreeAddressesStayReserved(t *testing.T) {
	addresses := append(FreeAddresses(t, 100), FreeAddresses(t, 100)...)
	slices.Sort(addresses)
	if n := len(slices.Compact(addresses)); n != 200 {
		t.Errorf("only %d of 200 addresses differ", n)
	}
}
