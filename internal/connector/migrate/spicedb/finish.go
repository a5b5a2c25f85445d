package spicedb

import (
	"cmp"
	"context"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/internal/connector/migrate"
	"github.com/pemba-authz/pemba/internal/protocol/staleness"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

const (
	finishTries = 100
	startOver   = "to start over, run once with --replace and without --follow"
)

var errFinished = migrate.Conflictf("the migration was finished with --finish, and the import could now undo revocations made in Pemba; " + startOver)

// Finish ends the migration: it lifts the staleness limit, and shuts out every follower. It
// returns the name of the source.
func Finish(ctx context.Context, pemba grpc.ClientConnInterface, reporter migrate.Reporter) (string, error) {
	documents := pembav1.NewDocumentServiceClient(pemba)
	for try := 1; ; try++ {
		read, err := documents.GetDocument(ctx, &pembav1.GetDocumentRequest{Consistency: newest(), Key: stateKey})
		doc := read.GetDocument()
		fields := doc.GetValue().GetStructValue().GetFields()
		source := fields["source"].GetStringValue()
		switch {
		case status.Code(err) == codes.NotFound:
			return "", migrate.Conflictf("this Pemba has no import from SpiceDB to finish; check --endpoint")
		case err != nil, fields["finished"].GetBoolValue():
			return source, err
		case !fields["complete"].GetBoolValue():
			return "", migrate.Conflictf("the copy of %s is incomplete; let the import complete it before --finish", source)
		}
		fields["finished"] = structpb.NewBoolValue(true)
		fields["checked"] = structpb.NewNumberValue(cmp.Or(fields["checked"].GetNumberValue(), float64(doc.Version)))
		_, err = documents.WriteDocument(ctx, &pembav1.WriteDocumentRequest{
			Key: stateKey, DocumentClass: pembav1.DocumentClass_DOCUMENT_CLASS_OPEN, Value: doc.Value, IfVersion: &doc.Version,
		})
		if status.Code(err) == codes.FailedPrecondition && try < finishTries { // a follower wrote in between
			continue
		}
		if at, _ := time.Parse(time.RFC3339, fields["current_as_of"].GetStringValue()); err == nil && !at.IsZero() {
			reporter.Note("changes made at the source after %s may be missing", timeText(at))
		}
		return source, err
	}
}

// ended returns why no follower may write any more, or nil.
func (s state) ended() error {
	switch {
	case s.exported:
		return errExported
	case s.finished:
		return errFinished
	}
	return nil
}

// Limit returns the age of the copy above which Pemba fails checks, or 0.
func (m *Import) Limit() time.Duration {
	if m.state.ended() != nil {
		return 0
	}
	return m.state.limit.Max
}

// stamped completes a state that is about to be written. It also returns the revision after
// which no other client may have written, or 0 if such writes are to be replaced.
func (m *Import) stamped(next state) (state, uint64) {
	next.exported = false
	next.finished = false
	next.following = m.Forever
	next.limit = staleness.Limit{}
	next.checked = 0
	if m.state.ended() == nil && m.Source.conn != nil {
		next.following = m.Forever || m.state.following
		next.limit = m.state.limit
	}
	next.limit = next.limit.With(m.MaxStaleness)
	if m.Forever && next.complete {
		next.limit = next.limit.OrDefault(time.Since(next.current))
	}
	since := cmp.Or(m.state.checked, m.state.version)
	if m.Replace && !m.Forever {
		if m.wrote { // to stop now would leave the copy suspended
			return next, 0
		}
		return next, since
	}
	// The ranges overlap, because a client may write between the server's check and the commit.
	next.checked = m.state.version
	return next, since
}
