package caveat

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/pemba-authz/pemba/schema"
)

// recent holds the programs that a Compiler made last. Caveats take most of the time that
// compiling a schema takes, and few of them differ from one version of it to the next.
type recent struct {
	mu       sync.Mutex
	programs []recentProgram // the newest last
}

type recentProgram struct {
	source  string
	program schema.Program
}

const (
	mostRecent      = 64
	mostRecentBytes = 4096 // of one source
)

// sourceOf returns a text that is equal for equal caveats.
func sourceOf(name string, params []schema.Param, body string) string {
	var b strings.Builder
	for _, p := range params {
		fmt.Fprintf(&b, "%q %q ", p.Name, p.Type)
	}
	fmt.Fprintf(&b, "{%q %q", name, body)
	return b.String()
}

// find returns the program of a source, nil if there is none.
func (r *recent) find(source string) schema.Program {
	r.mu.Lock()
	defer r.mu.Unlock()
	if i := slices.IndexFunc(r.programs, func(p recentProgram) bool { return p.source == source }); i >= 0 {
		return r.programs[i].program
	}
	return nil
}

func (r *recent) add(source string, p schema.Program) {
	if p == nil || len(source) > mostRecentBytes {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.programs) == mostRecent {
		r.programs = slices.Delete(r.programs, 0, 1)
	}
	r.programs = append(r.programs, recentProgram{source, p})
}
