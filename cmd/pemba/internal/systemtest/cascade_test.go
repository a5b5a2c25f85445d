package systemtest

import (
	"errors"
	"io"

	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/protocol/relproto"
	"github.com/pemba-authz/pemba/internal/testenv/cascademodel"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

func (w *world) deleteCascade() {
	root := engine.Object{Type: "folder", ID: w.drawID("folder")}
	relations := []string{"folder#parent", "file#folder", "file#tenant"}[:1+w.random.IntN(3)]
	w.note("%s through %s", root, relations)
	var all []engine.Relationship
	for _, r := range w.relationships {
		all = append(all, r)
	}
	request := &pembav1.DeleteCascadeRequest{Cascade: &pembav1.Cascade{Object: relproto.Object(root), Relations: relations}}
	ctx := metadata.AppendToOutgoingContext(w.ctx, headers.AllowRemaining, "true") // the cascade omits random relations
	stream, err := w.primary.Transactions.DeleteCascade(ctx, request)
	for err == nil {
		_, err = stream.Recv()
	}
	if !errors.Is(err, io.EOF) {
		check(err)
	}
	w.removeAll(cascademodel.Deleted(all, root, relations...))
	w.undoable = nil
}
