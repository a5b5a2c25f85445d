package relationshipcmd

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"io"
	"os"
	"slices"
	"sync"

	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/relationshipcmd/unreported"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/protocol/changeid"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// All runs of a command have one change ID until one of them has reported its result. The server
// records the ID, so an undo finds even the runs whose revisions nobody has seen.

// pipelineVariable takes the place of package unreported where a retry runs on another machine.
const pipelineVariable = "PEMBA_PIPELINE_ID"

// changeIdentity is safe for concurrent use, because an import reads its input in the background.
type changeIdentity struct {
	mu      sync.Mutex
	ids     []changeid.ID // the last is current; an import may have begun with another
	final   bool          // ids no longer changes
	repeats bool          // an earlier run may have had the current ID
	record  *unreported.Change
	err     error // why there is no record

	// completed is the last revision of the earlier runs that had completed before this one wrote, or 0.
	// Until this one has written, nothing shows that it only repeats them.
	completed    uint64
	completedErr error
}

// provisionalID is for a command that writes before it has read all its input.
func (c *changeIdentity) provisionalID() changeid.ID {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.ids) == 0 {
		c.ids = append(c.ids, changeid.New())
	}
	return c.ids[0]
}

// identify returns the ID for a command with its whole input. Only the first call decides.
func (r *changeRun) identify(ctx context.Context, command string) changeid.ID {
	c := &r.change
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.final {
		return c.ids[len(c.ids)-1]
	}
	c.final = true
	own := changeid.New()
	if len(c.ids) > 0 {
		own = c.ids[0]
	}
	id := own
	if pipeline := os.Getenv(pipelineVariable); pipeline != "" {
		sum := sha256.Sum256([]byte(pipeline + "\x00" + command))
		id = changeid.ID(max(binary.BigEndian.Uint64(sum[:]), 1))
	} else {
		c.record, c.err = unreported.Begin(unreported.Run{Command: command, Target: r.app.TargetFlags(), ID: own, Knows: func(id changeid.ID) bool {
			found, _ := r.findOwnRuns(ctx, id.String()) // the write reports an unavailable server
			return len(found.GetRuns()) > 0
		}})
	}
	if c.record != nil {
		id = c.record.ID
	}
	c.repeats = id != own
	if c.repeats {
		c.completed, c.completedErr = r.lastCompleted(ctx, id)
	}
	c.ids = slices.Compact(append(c.ids, id))
	return id
}

func (r *changeRun) lastCompleted(ctx context.Context, id changeid.ID) (last uint64, _ error) {
	found, err := r.findOwnRuns(ctx, id.String())
	for _, run := range found.GetRuns() {
		if !run.Unfinished {
			last = run.LastRevision
		}
	}
	return last, err
}

// seal ends the changes to c, whose fields can then be read without the lock.
func (c *changeIdentity) seal() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.final = true
}

func (c *changeIdentity) texts() (ids []string) {
	for _, id := range c.ids {
		ids = append(ids, id.String())
	}
	return ids
}

// endEarlierRuns is for a run that has completed others without continuing their label.
func (r *changeRun) endEarlierRuns(ctx context.Context) {
	ctx, cancel := cli.AfterInterruption(ctx)
	defer cancel()
	if _, err := r.client.Changes.EndChange(ctx, &pembav1.EndChangeRequest{ChangeIds: r.change.texts()}); err != nil {
		r.app.Note("warning: the undo of the next %s of this input may report conflicts with this one: %v", r.name, err)
	}
}

// release decides whether the next run of the command continues this change.
func (r *changeRun) release(w *written, reported bool) {
	c := &r.change
	continues := !reported && (c.repeats || w.mayHaveWritten())
	switch {
	case continues && c.err != nil:
		r.app.Note("warning: a repetition may need its own undo, because this run could not be recorded: %v; set XDG_STATE_HOME or %s", c.err, pipelineVariable)
	case c.record == nil:
	case continues:
		c.record.Keep()
	default:
		if err := c.record.Remove(); err != nil {
			r.app.Note("warning: the next run of this command would count as a repetition: %v", err)
		}
	}
}

// findOwnRuns works after an interruption.
func (r *changeRun) findOwnRuns(ctx context.Context, ids ...string) (*pembav1.FindChangeResponse, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lookupTimeout)
	defer cancel()
	return r.client.Changes.FindChange(ctx, &pembav1.FindChangeRequest{ChangeIds: ids, Own: true})
}

// withChangeID replaces the ID that ctx may have.
func withChangeID(ctx context.Context, id changeid.ID) context.Context {
	md, _ := metadata.FromOutgoingContext(ctx)
	md = md.Copy()
	md.Set(headers.ChangeID, id.String())
	return metadata.NewOutgoingContext(ctx, md)
}

// requestIdentity is the operation.identity of a command that a message describes.
func requestIdentity(name string, m proto.Message) (string, error) {
	data, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
	return name + "\x00" + string(data), err
}

// inputIdentity is the operation.identity of a command that reads a file.
func inputIdentity(name string, in *savedInput) (string, error) {
	file, err := in.open()
	if err != nil {
		return "", err
	}
	defer func() { _ = file.Close() }() // it was only read
	sum := sha256.New()
	_, err = io.Copy(sum, file)
	return string(sum.Sum([]byte(name))), err
}
