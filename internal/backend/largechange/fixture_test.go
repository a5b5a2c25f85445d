package largechange

import (
	"testing"

	"github.com/pemba-authz/pemba/internal/backend/backendtest"
	"github.com/pemba-authz/pemba/internal/replica"
)

type runnerTest struct {
	*backendtest.Fixture
	runner *Runner
}

func newRunnerTest(t *testing.T, config replica.Config, schema string) *runnerTest {
	f := backendtest.New(t, config, schema)
	return &runnerTest{Fixture: f, runner: NewRunner(f.Backend)}
}
