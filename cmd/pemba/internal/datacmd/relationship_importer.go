package datacmd

import (
	"cmp"
	"context"
	"errors"
	"io"
	"iter"
	"slices"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/cli"
	"github.com/pemba-authz/pemba/engine"
)

// importer writes relationships in batches, each one transaction.
type importer struct {
	client *cli.Client
	size   int // of a batch
	create bool
	resume bool // create: what is stored as it is given is not a fault
	Done   importedJSON

	found   int  // touch: in so many of the last attempts something existed
	touches int  // so many batches are touched before one is created again
	smooth  bool // the last batch was created at the first try
}

func NewImporter(cl *cli.Client, f ImportFlags) *importer {
	return &importer{client: cl, size: cmp.Or(f.batch, CreateBatch), create: f.Create, resume: f.resume}
}

// batch is what one transaction creates, in the parts in which it can be touched.
type batch struct {
	all  []engine.Relationship
	ends []int     // of the parts
	sent *bulkLoad // nil unless it was sent while the batch before it was written
}

// add adds relationships that must be in one transaction.
func (b *batch) add(group []engine.Relationship) {
	last := len(b.ends) - 1
	switch {
	case last < 0, len(b.all)+len(group)-b.from(last) > touchBatch:
		b.ends = append(b.ends, len(b.all)+len(group))
	default:
		b.ends[last] += len(group)
	}
	b.all = append(b.all, group...)
}

// from returns where a part begins.
func (b *batch) from(part int) int {
	if part == 0 {
		return 0
	}
	return b.ends[part-1]
}

// Write writes groups of relationships, each in one transaction: one batch while the
// next is read and sent. When that fails, the batch that was not full is not written.
func (w *importer) Write(ctx context.Context, groups iter.Seq2[[]engine.Relationship, error]) error {
	written := make(chan error, 1)
	written <- nil
	next, ahead := &batch{}, false
	for group, err := range groups {
		if err != nil {
			return cmp.Or(<-written, err)
		}
		if len(next.all) > 0 && len(next.all)+len(group) > w.size {
			full := next
			// A server writes nothing of a stream before it ends, unless it is very long.
			if ahead && len(full.all) <= CreateBatch {
				full.sent = w.send(ctx, full.all)
			}
			err := <-written
			if ahead = err == nil && w.smooth; !ahead && full.sent != nil {
				full.sent.cancel()
				full.sent = nil
			}
			if err != nil {
				return err
			}
			go func() { written <- w.flush(ctx, full) }()
			next = &batch{all: make([]engine.Relationship, 0, w.size)}
		}
		next.add(group)
	}
	if err := <-written; err != nil {
		return err
	}
	return w.flush(ctx, next)
}

// flush writes one batch.
func (w *importer) flush(ctx context.Context, b *batch) error {
	w.smooth = false
	if len(b.all) == 0 {
		return nil
	}
	if b.sent == nil {
		// To create what is new is several times as fast as to touch it. So that is tried
		// first, and less and less often where something keeps existing.
		if !w.create && (w.touches > 0 || len(b.all) <= touchBatch) {
			return w.touchAll(ctx, b)
		}
	}
	err := w.load(ctx, b.all, b.sent)
	switch {
	case err == nil:
		w.found, w.smooth = 0, true
		w.wrote("", b.all)
		return nil
	case w.create:
		return w.createRefused(ctx, b.all, err)
	case !cli.IsCode(err, codes.AlreadyExists) && !cli.TooLarge(err):
		return err
	}
	w.found = min(w.found+1, mostFound)
	w.touches = 1 << w.found
	return w.touchAll(ctx, b)
}

// createAll creates relationships, in parts where they are too large for one
// transaction.
func (w *importer) createAll(ctx context.Context, all []engine.Relationship) error {
	if len(all) == 0 {
		return nil
	}
	if err := w.load(ctx, all, nil); err != nil {
		return w.createRefused(ctx, all, err)
	}
	w.wrote("", all)
	return nil
}

// createRefused creates relationships in another way if the reason for which they were
// refused allows it. Otherwise it returns that reason.
func (w *importer) createRefused(ctx context.Context, all []engine.Relationship, err error) error {
	switch {
	case cli.TooLarge(err) && len(all) > 1:
		return halves(all, func(half []engine.Relationship) error { return w.createAll(ctx, half) })
	case cli.IsCode(err, codes.AlreadyExists) && w.resume:
		missing, err := w.missing(ctx, all)
		if err != nil {
			return err
		}
		if len(missing) < len(all) {
			w.Done.Unchanged += int64(len(all) - len(missing))
			return w.createAll(ctx, missing)
		}
	}
	return err
}

// touchAll touches a batch.
func (w *importer) touchAll(ctx context.Context, b *batch) error {
	w.touches = max(w.touches-1, 0)
	for i, end := range b.ends {
		if err := w.touch(ctx, b.all[b.from(i):end]); err != nil {
			return err
		}
	}
	return nil
}

// mostFound bounds how seldom creating is tried: once in so many doublings of batches.
const mostFound = 6

// touch writes relationships whether they exist or not.
func (w *importer) touch(ctx context.Context, all []engine.Relationship) error {
	updates, err := updatesOf(v1.RelationshipUpdate_OPERATION_TOUCH, distinct(all))
	if err != nil {
		return err
	}
	var r *v1.WriteRelationshipsResponse
	err = whileOverloaded(ctx, func() (err error) {
		r, err = w.client.Permissions.WriteRelationships(ctx, &v1.WriteRelationshipsRequest{Updates: updates})
		return err
	})
	if cli.TooLarge(err) && len(all) > 1 {
		return halves(all, func(half []engine.Relationship) error { return w.touch(ctx, half) })
	}
	if err == nil {
		w.wrote(r.GetWrittenAt().GetToken(), all)
	}
	return err
}

// wrote counts a transaction. Bulk imports do not tell their revision.
func (w *importer) wrote(token string, all []engine.Relationship) {
	w.Done.Revision = token
	w.Done.Transactions++
	w.Done.Relationships += int64(len(all))
}

// halves does something with one half of relationships, and then with the other.
func halves(all []engine.Relationship, do func([]engine.Relationship) error) error {
	half := len(all) / 2
	if err := do(all[:half]); err != nil {
		return err
	}
	return do(all[half:])
}

// distinct leaves out what is replaced by a later relationship of the same
// batch: one transaction writes each once.
func distinct(batch []engine.Relationship) []engine.Relationship {
	places := make(map[engine.Relationship]int, len(batch))
	out := make([]engine.Relationship, 0, len(batch))
	for _, r := range batch {
		if at, ok := places[r.Key()]; ok {
			out[at] = r
			continue
		}
		places[r.Key()] = len(out)
		out = append(out, r)
	}
	return out
}

// loadMessage is how many relationships one message of a bulk import has.
const loadMessage = 1_000

// bulkLoad is a bulk import that was sent but not ended. It must be committed or cancelled.
type bulkLoad struct {
	stream v1.PermissionsService_ImportBulkRelationshipsClient
	cancel context.CancelFunc
	err    error // of sending
}

// send sends relationships that are to be created in one transaction.
func (w *importer) send(ctx context.Context, all []engine.Relationship) *bulkLoad {
	if !w.create {
		all = distinct(all)
	}
	l := &bulkLoad{}
	ctx, l.cancel = context.WithCancel(ctx)
	l.stream, l.err = w.client.Permissions.ImportBulkRelationships(ctx)
	for part := range slices.Chunk(all, loadMessage) {
		message := &v1.ImportBulkRelationshipsRequest{Relationships: make([]*v1.Relationship, len(part))}
		for i := 0; i < len(part) && l.err == nil; i++ {
			message.Relationships[i], l.err = cli.WireRelationship(part[i])
		}
		if l.err != nil {
			break
		}
		l.err = l.stream.Send(message)
	}
	return l
}

// load creates relationships in one transaction. sent is nil unless they were sent ahead.
func (w *importer) load(ctx context.Context, all []engine.Relationship, sent *bulkLoad) error {
	return whileOverloaded(ctx, func() error {
		if sent == nil {
			sent = w.send(ctx, all)
		}
		err := sent.commit()
		sent = nil
		return err
	})
}

func (l *bulkLoad) commit() error {
	defer l.cancel()
	if l.err != nil && !errors.Is(l.err, io.EOF) { // after io.EOF the reason comes with the answer
		return l.err
	}
	_, err := l.stream.CloseAndRecv()
	return err
}

// missing returns what of a batch is not stored as it is given.
func (w *importer) missing(ctx context.Context, batch []engine.Relationship) ([]engine.Relationship, error) {
	var out []engine.Relationship
	for _, r := range batch {
		stored := false
		err := whileOverloaded(ctx, func() error {
			for found, err := range matching(ctx, w.client, filterFor(r), "") {
				if err != nil {
					return err
				}
				stored = stored || found.String() == r.String()
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
		if !stored {
			out = append(out, r)
		}
	}
	return out, nil
}

// filterFor selects one relationship, whatever it carries.
func filterFor(r engine.Relationship) filter {
	return filter{&v1.RelationshipFilter{
		ResourceType: r.Resource.Type, OptionalResourceId: r.Resource.ID, OptionalRelation: r.Relation,
		OptionalSubjectFilter: &v1.SubjectFilter{
			SubjectType: r.Subject.Type, OptionalSubjectId: r.Subject.ID,
			OptionalRelation: &v1.SubjectFilter_RelationFilter{Relation: r.Subject.Relation},
		},
	}, r.Key().String()}
}
