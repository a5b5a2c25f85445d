package apiconv

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/pemba-authz/pemba/internal/lib/timeparse"
	"github.com/pemba-authz/pemba/internal/store"
	consolev1 "github.com/pemba-authz/pemba/server/api/pemba/console/v1"
)

// SchemaConflictError reports that somebody else has written the schema in the
// meantime, and who.
type SchemaConflictError struct {
	Err     *store.SchemaVersionError
	Version *consolev1.SchemaVersion
}

func (e *SchemaConflictError) Error() string {
	text := e.Err.Error()
	if v := e.Version; v.GetRecorded() {
		who := v.Actor
		if who == "" {
			who = "an unnamed caller"
		}
		text += fmt.Sprintf(": %s wrote it at %s", who, v.Time.AsTime().Format("2006-01-02 15:04:05 UTC"))
		if v.Reason != "" {
			text += fmt.Sprintf(" (%s)", v.Reason)
		}
	}
	return text
}

func (e *SchemaConflictError) metadata() map[string]string {
	m := map[string]string{"revision": strconv.FormatUint(uint64(e.Err.Have), 10)}
	if v := e.Version; v.GetRecorded() {
		m["actor"] = v.Actor
		m["reason"] = v.Reason
		m["time"] = timeparse.Format(v.Time.AsTime())
	}
	return m
}

// ReservedError refuses to write what is reserved.
type ReservedError struct {
	What string // `relationships of "user"`
	Meta map[string]string
}

func (e *ReservedError) Error() string {
	return e.What + " can be written only by the Customer Portal: change them there, or serve with --portal-raw-writes"
}

// reservedReason is the reason of refusals for what is reserved, which the shared
// API has no word for.
const reservedReason portalReason = "RESERVED"

// ReservedSchemaError refuses a schema that changes what is reserved.
type ReservedSchemaError struct {
	Names   []string // of definitions and caveats, sorted
	Changes []string
}

func (e *ReservedSchemaError) Error() string {
	return fmt.Sprintf("the schema changes %s, which belong to the Customer Portal; leave them as `pemba schema read` prints them, and add others:\n\t%s",
		strings.Join(e.Names, ", "), strings.Join(e.Changes, "\n\t"))
}

// ErrReadOnly refuses a write on a read-only address.
var ErrReadOnly = errors.New("service read-only: this address does not accept writes")
