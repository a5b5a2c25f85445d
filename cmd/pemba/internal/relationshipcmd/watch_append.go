package relationshipcmd

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/backup"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/lib/timeparse"
	"github.com/pemba-authz/pemba/internal/protocol/attribution"
	"github.com/pemba-authz/pemba/internal/protocol/liveness"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// checkpointEvery is how long the file may lag behind revisions without events. Without
// checkpoints, its last line would leave the retention while no relationship changes.
const checkpointEvery = time.Minute

// appender is a running watch --append.
type appender struct {
	reconnector
	file     *changeFile
	position changeLine // the last line, or a later checkpoint; zero for the oldest retained change
	written  time.Time  // when this process last wrote to the file
	once     bool
}

// appendChanges runs watch --append.
func appendChanges(ctx context.Context, a *cli.App, f *watchFlags) error {
	if f.file == "" || f.file == "-" {
		return cli.Usagef("--append needs the name of a file, such as changes.jsonl")
	}
	file, err := openChangeFile(f.file)
	if err != nil {
		return err
	}
	w := &appender{file: file, position: file.last, once: f.once}
	err = a.WithClient(ctx, func(cl *cli.Client) error {
		cl = cl.ForFollower()
		if err := w.start(ctx, a, cl, f.from); err != nil {
			return err
		}
		return w.explain(w.run(ctx, a, func() error { return w.follow(ctx, cl) }))
	})
	if err == nil {
		err = w.checkpoint()
	}
	return errors.Join(err, file.close())
}

// start applies --from to a new file. Otherwise it is ignored, so that it can stay in a service's command.
func (w *appender) start(ctx context.Context, a *cli.App, cl *cli.Client, from string) error {
	if from == "" {
		return nil
	}
	if w.position.Revision != "" {
		a.Note("%s continues from its last line; --from applies only to a new file", w.file.name)
		return nil
	}
	token, err := cl.Token(ctx, "--from", from)
	w.position = checkpointLine(token)
	return err
}

// explain adds the way to proceed to an error that ends the watch.
func (w *appender) explain(err error) error {
	switch code := status.Code(err); {
	case code == codes.Unimplemented:
		return fmt.Errorf("--append needs servers of 0.13.0 or later: %w", err)
	case w.file.last.Revision == "":
		return err
	case code == codes.OutOfRange:
		return cli.Refusedf("%s would have a gap, because the changes after its last line have left the server's history: %s. "+
			"Keep it, and start a new file, which begins with the oldest retained change", w.file.name, cli.Message(err))
	case code == codes.FailedPrecondition:
		return cli.Refusedf("%s cannot be continued on this server: %s. "+
			"If the endpoint is right, as after a restore, keep the file and start a new one", w.file.name, cli.Message(err))
	}
	return err
}

// follow appends what one connection brings.
func (w *appender) follow(ctx context.Context, cl *cli.Client) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := liveness.Open(ctx, &w.monitor, func(ctx context.Context) (pembav1.StoreService_WatchAllClient, error) {
		return cl.Stores.WatchAll(ctx, w.position.request())
	})
	if err != nil {
		return err
	}
	w.opened = true
	for {
		r, err := stream.Recv()
		if err != nil {
			return err
		}
		w.received++
		w.monitor.Checkpoint() // the watch can resume after any response
		if err := w.appendEvents(r.Events); err != nil {
			return err
		}
		if r.Checkpoint == nil {
			continue
		}
		w.position = checkpointLine(r.Checkpoint.Token)
		if w.once {
			return nil
		}
		if time.Since(w.written) >= checkpointEvery {
			if err := w.checkpoint(); err != nil {
				return err
			}
		}
	}
}

func (w *appender) appendEvents(events []*pembav1.WatchEvent) error {
	if len(events) == 0 {
		return nil
	}
	lines := make([]changeLine, len(events))
	for i, e := range events {
		lines[i] = eventLine(e)
	}
	w.position = lines[len(lines)-1]
	w.written = time.Now()
	return w.file.append(lines...)
}

// checkpoint writes the position, unless the last line has it.
func (w *appender) checkpoint() error {
	if w.position.Operation != checkpointOperation || w.position.Revision == w.file.last.Revision {
		return nil
	}
	w.written = time.Now()
	return w.file.append(w.position)
}

// changeLine is a line of the file.
type changeLine struct {
	Revision     string               `json:"revision"` // a token; it must come first, see lineStart
	Index        uint64               `json:"index,omitempty"`
	Last         bool                 `json:"last,omitempty"`
	Time         string               `json:"time,omitempty"`
	Operation    string               `json:"operation"`
	StoreID      string               `json:"store_id,omitempty"`
	Store        string               `json:"store,omitempty"`
	Relationship *backup.Relationship `json:"relationship,omitempty"`
	Actor        string               `json:"actor,omitempty"`
	attribution.Claim
}

const checkpointOperation = "checkpoint"

func checkpointLine(token string) changeLine {
	return changeLine{Revision: token, Operation: checkpointOperation}
}

func eventLine(e *pembav1.WatchEvent) changeLine {
	by := e.GetWritten()
	line := changeLine{
		Revision: e.GetToken().GetToken(), Index: e.Index, Last: e.Last, Time: timeparse.Format(by.GetTime().AsTime()),
		Operation: strings.ToLower(strings.TrimPrefix(e.Operation.String(), "OPERATION_")), StoreID: e.StoreId, Store: e.StoreName,
		Actor: by.GetActor(), Claim: attribution.Claim{OnBehalfOf: by.GetOnBehalfOf(), Reason: by.GetReason()},
	}
	if e.Relationship != nil {
		line.Relationship = new(backup.RelationshipData(cli.RelationshipFrom(e.Relationship)))
	}
	return line
}

// isPosition reports whether a watch can continue after the line.
func (l *changeLine) isPosition() bool {
	return l.Revision != "" && (l.Index > 0 || l.Operation == checkpointOperation)
}

// request asks for the events after the line.
func (l *changeLine) request() *pembav1.WatchAllRequest {
	r := &pembav1.WatchAllRequest{}
	if l.Revision != "" {
		r.After = &v1.ZedToken{Token: l.Revision}
	}
	if !l.Last {
		r.AfterIndex = l.Index
	}
	return r
}
