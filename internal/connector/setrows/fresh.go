package setrows

import (
	"context"
	"time"
)

// Heartbeater is a Target that tells its readers how current it is.
type Heartbeater interface {
	// Heartbeat records that the stored rows include every write that the cluster had
	// committed age ago. It takes a duration so that no two clocks have to agree.
	Heartbeat(ctx context.Context, age time.Duration) error

	// Age returns the age of the stored heartbeat. ok is false if there is none.
	Age(ctx context.Context) (age time.Duration, ok bool, err error)
}

// Skipper is a Target that cannot store every item.
type Skipper interface {
	// OnSkip sets the function that is told of each skipped item, with the reason.
	OnSkip(report func(what string))
}
