package openfga

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	"github.com/pemba-authz/pemba/internal/replica"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/graph"
	"github.com/pemba-authz/pemba/internal/lib/errtype"
	"github.com/pemba-authz/pemba/internal/store"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

const (
	maxHeldBytes = 32 << 20
	maxRefused   = 10_000
)

// tupleImporter writes a new model together with all tuples that can revoke, because either
// alone could grant too much. The tuples that follow only grant. A store's first model is instead
// written last: the store answers nothing until then, so its tuples need no order.
type tupleImporter struct {
	*bulkWriter
	first *pembav1.WriteTuplesRequest
	resp  pembav1.WriteTuplesResponse

	source    *fga.AuthorizationModel // nil without a new model
	modelLast bool
	excluding map[effect.Kind]bool
	held      []store.Update
	heldBytes int
	overflow  bool // held is incomplete
}

// WriteTuples adds any number of tuples, and optionally a model.
func (s *Service) WriteTuples(stream pembav1.StoreService_WriteTuplesServer) error {
	ctx := stream.Context()
	first, err := stream.Recv()
	if errors.Is(err, io.EOF) {
		return invalid("the stream is empty: send at least one message with store_id")
	} else if err != nil {
		return err
	}
	v, err := s.openCurrent(ctx, scope{store: first.StoreId, withModel: first.Model == "", mode: replica.FullyConsistent})
	if err != nil {
		return err
	}
	defer v.snap.Close()
	in := &tupleImporter{first: first}
	in.bulkWriter, err = v.newBulkWriter(ctx, "import of a file")
	if err == nil && first.Model != "" {
		err = in.prepareModel(ctx)
	}
	if err == nil {
		err = in.run(ctx, store.Create, func(add func(...store.Update) error) error { return in.receive(stream, add) })
	}
	if err == nil && in.modelLast {
		err = in.writeModel(ctx)
	}
	if err != nil {
		return err
	}
	in.resp.ModelId = v.model.ID
	v.setHeaders(ctx)
	return stream.SendAndClose(&in.resp)
}

func (in *tupleImporter) prepareModel(ctx context.Context) error {
	if !in.service.host.IsAdmin(ctx) {
		return status.Errorf(codes.PermissionDenied, "writing a model requires the role admin")
	}
	id, err := idAfter(in.Newest)
	if err != nil {
		return err
	}
	source, compiled, err := in.service.parseModel(ctx, in.first.Model, id)
	if err != nil {
		return err
	}
	in.source = source
	in.model = compiled.withID(id)
	in.models = append(in.models, in.service.inStore(compiled, in.prefix).Schema)
	in.modelLast = in.Newest == ""
	if !in.modelLast {
		in.excluding = effect.Model{Schemas: in.models}.Excluding()
	}
	return nil
}

func (in *tupleImporter) receive(stream pembav1.StoreService_WriteTuplesServer, add func(...store.Update) error) (err error) {
	sum := crc32.NewIEEE()
	for r := in.first; err == nil; r, err = stream.Recv() {
		if r != in.first && (r.StoreId != in.id || r.Model != "" || r.SkipInvalid) {
			return invalid("all messages must have the same store_id, and only the first may have model or skip_invalid")
		}
		for _, t := range r.Tuples {
			_, _ = io.WriteString(sum, fgamodel.KeyText(t)) // a hash never fails
			if err := in.add(t, add); err != nil {
				return err
			}
		}
	}
	in.reason += fmt.Sprintf(" with checksum %08x", sum.Sum32()) // another file must not end its suspension
	if !errors.Is(err, io.EOF) {
		return err
	} else if in.source == nil || in.modelLast {
		return nil
	}
	return in.writeModel(stream.Context())
}

func (in *tupleImporter) add(t *pembav1.Tuple, add func(...store.Update) error) error {
	r, err := in.validate(tupleKey(t))
	if errtype.Is[*refusal](err) && in.first.SkipInvalid && len(in.resp.Refused) < maxRefused {
		index := in.resp.Written + uint64(len(in.resp.Refused))
		in.resp.Refused = append(in.resp.Refused, &pembav1.RefusedItem{Index: index, Reason: err.Error()})
		return nil
	} else if err != nil {
		return err
	}
	if err := in.service.host.CheckOwner(&r); err != nil {
		return err
	}
	u := store.Update{Op: store.Create, Relationship: r}
	in.resp.Written++
	if in.excluding[effect.KindOf(&r)] && !in.overflow {
		in.heldBytes += proto.Size(t)
		in.overflow = in.heldBytes > maxHeldBytes || len(in.held) >= in.service.config.Replica.MaxAtomic()
		if !in.overflow {
			in.held = append(in.held, u)
			return nil
		}
	}
	return add(u)
}

// validate refuses what Write would with on_duplicate: ignore.
func (in *tupleImporter) validate(key *fga.TupleKey) (r engine.Relationship, _ error) {
	updates, err := in.writes(&fga.WriteRequestWrites{TupleKeys: []*fga.TupleKey{key}})
	if err != nil {
		return r, err
	}
	r = updates[0].Relationship
	trait, exists, err := in.snap.Find(r.Resource, r.Relation, r.Subject)
	before, _, badBefore := (*graph.TraitFields)(trait).Encode()
	after, _, badAfter := (*graph.TraitFields)(r.Trait).Encode()
	if err = cmp.Or(err, badBefore, badAfter); err == nil && exists && string(before) != string(after) {
		err = refusedTuple(key, store.TupleDiffers)
	}
	return r, err
}

func (in *tupleImporter) writeModel(ctx context.Context) error {
	parts, err := putParts(in.Space.model(in.source.Id), in.source)
	if err == nil && in.overflow {
		err = in.suspend(ctx, fmt.Errorf("the new model must be written together with all tuples that can revoke access, but only %d fit into a transaction", len(in.held)))
	}
	if err != nil {
		return err
	}
	var check ownedCheck
	return in.update(ctx, func(v *view) error {
		unchanged, err := check.run(ctx, v, in.source)
		if err != nil {
			return err
		}
		doc := v.storeDocument
		doc.Newest = in.source.Id
		update, err := put(v.key, doc, v.version)
		if err == nil {
			err = in.commitPart(ctx, v, store.Transaction{Updates: in.held, Documents: append(parts, update), DocumentPreconditions: unchanged})
		}
		if err == nil {
			in.newest = doc.Newest
			in.held = nil
		}
		return err
	})
}
