package core

import (
	"time"

	"github.com/pemba-authz/pemba/engine"
)

// MaxSandboxes is how many sandboxes may run at the same time.
const MaxSandboxes = 4

// Limits is server.Limits with the defaults applied. The fields are documented there.
type Limits struct {
	Updates, Preconditions, Checks, PageLimit, ExportPage, Delete, Import, Context, Metadata int

	Message, ConnectionStreams, Calls, Streams, Watches int
	Memory                                              int64

	Timeout, StreamTimeout, ConnectionAge, Slow, Sandbox, Heartbeat, SlowReader time.Duration

	Engine engine.Limits
}
