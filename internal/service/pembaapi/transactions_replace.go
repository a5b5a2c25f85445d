package pembaapi

import (
	"cmp"
	"errors"
	"fmt"
	"io"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/backend/largechange"
	"github.com/pemba-authz/pemba/internal/change/bulk"
	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/store"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

const (
	maxReplaceFilters = 100       // every transaction carries them
	replaceListBytes  = 256 << 10 // of the updates in one response
)

// ReplaceRelationships implements pemba.v1.
func (t *transactionService) ReplaceRelationships(stream pembav1.TransactionService_ReplaceRelationshipsServer) error {
	return t.replace(&replaceCall{backend: t.Backend, stream: stream})
}

// PlanReplacement implements pemba.v1.
func (t *transactionService) PlanReplacement(stream pembav1.TransactionService_PlanReplacementServer) error {
	return t.replace(&replaceCall{backend: t.Backend, stream: stream, dryRun: true})
}

// replaceCall converts the messages of one stream.
type replaceCall struct {
	backend  *backend.Backend
	stream   pembav1.TransactionService_ReplaceRelationshipsServer
	target   largechange.Target
	dryRun   bool
	received int
	ended    bool
	toList   uint32
	state    largechange.Replaced // as last reported
}

func (t *transactionService) replace(c *replaceCall) error {
	first, err := c.stream.Recv()
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	o := first.GetOptions()
	if o == nil || len(first.Relationships) > 0 || first.End {
		return apiconv.Invalid("the first message must have options, and nothing else")
	}
	c.target, err = t.runner.OpenTarget(c.stream.Context(), selectedStore(c.stream.Context()))
	if err != nil {
		return err
	}
	filters, err := c.toFilters(o.Filters)
	if err != nil {
		return err
	}
	c.toList = o.ListLimit
	done, err := t.runner.Replace(c.stream.Context(), largechange.Replacement{
		Target:       c.target,
		Filters:      filters,
		PartSize:     partSize(t.Backend, o.BatchSize),
		DryRun:       c.dryRun,
		AllowEmpty:   o.AllowEmpty,
		AllowDeletes: o.AllowDeletes,
		ListDeletes:  o.ListDeletes,
		Digest:       o.ExpectedDigest,
		Receive:      c.receive,
		Progress:     c.progress,
		List:         c.list,
	})
	if err != nil {
		return err
	}
	last, err := c.response(done)
	if err != nil {
		return err
	}
	last.Complete = !done.NeedsConfirmation
	last.NeedsConfirmation = done.NeedsConfirmation
	last.Token = last.Plan.ReadAt
	if !c.dryRun && !done.NeedsConfirmation {
		last.Token = apiconv.FromToken(t.Replica.Token(t.Replica.Head())) // it includes the end of a suspension
	}
	return c.stream.Send(last)
}

func (c *replaceCall) toFilters(messages []*v1.RelationshipFilter) ([]store.Filter, error) {
	limit := maxReplaceFilters
	if c.target.Store() != nil { // it has only one transaction
		limit = openfga.MaxReplaceFilters
	}
	if len(messages) == 0 || len(messages) > limit {
		return nil, apiconv.Invalid("the request has %d filters; specify 1 to %d", len(messages), limit)
	}
	var filters []store.Filter
	for i, m := range messages {
		spellings, err := c.target.ToFilters(c.stream.Context(), m)
		if err := cmp.Or(err, validateIn(c.target, m)); err != nil {
			return nil, fmt.Errorf("filter %d: %w", i, err)
		}
		filters = append(filters, spellings...)
	}
	return filters, nil
}

// receive does not take the end of the stream for that of the input: a client that fails may close
// its side, and all that it has not sent would be deleted.
func (c *replaceCall) receive() ([]store.Update, error) {
	r, err := c.stream.Recv()
	switch {
	case errors.Is(err, io.EOF) && !c.ended:
		return nil, apiconv.Invalid("the stream closed before a message with end, so its input may be incomplete")
	case err != nil:
		return nil, err
	case c.ended:
		return nil, apiconv.Invalid("no message may follow the one with end")
	case r.Options != nil:
		return nil, apiconv.Invalid("only the first message may have options")
	}
	updates := make([]store.Update, len(r.Relationships))
	for i, m := range r.Relationships {
		u, err := c.target.ToUpdate(&v1.RelationshipUpdate{Operation: v1.RelationshipUpdate_OPERATION_TOUCH, Relationship: m})
		if err != nil {
			return nil, fmt.Errorf("relationship %d: %w", c.received+i, err)
		}
		updates[i] = u
	}
	c.received += len(updates)
	c.ended = r.End
	return updates, nil
}

func (c *replaceCall) progress(state largechange.Replaced) error {
	r, err := c.response(state)
	if err != nil {
		return err
	}
	if state.Plan == c.state.Plan {
		r.Plan = nil
	}
	c.state = state
	return c.stream.Send(r)
}

// response is replaceResponse with the plan.
func (c *replaceCall) response(state largechange.Replaced) (r *pembav1.ReplaceResponse, err error) {
	r = replaceResponse(state)
	if state.Plan != nil {
		r.Plan, err = fromPlan(c.backend, c.target.Store(), state.Plan, state.PlannedAt)
	}
	return r, err
}

func (c *replaceCall) list(part []store.Update) error {
	for len(part) > 0 && c.toList > 0 {
		response := replaceResponse(c.state)
		for size := 0; size < replaceListBytes && len(part) > 0 && c.toList > 0; c.toList-- {
			r, err := apiconv.FromRelationship(c.target.Store().Plain(part[0].Relationship))
			if err != nil {
				return err
			}
			op := v1.RelationshipUpdate_Operation_value["OPERATION_"+part[0].Op.String()]
			response.Updates = append(response.Updates, &v1.RelationshipUpdate{Operation: v1.RelationshipUpdate_Operation(op), Relationship: r})
			size += r.SizeVT()
			part = part[1:]
		}
		if err := c.stream.Send(response); err != nil {
			return err
		}
	}
	return nil
}

func replaceResponse(r largechange.Replaced) *pembav1.ReplaceResponse {
	out := &pembav1.ReplaceResponse{
		Compared: r.Compared, Difference: &pembav1.ReplaceCounts{},
		Written: replaceCounts(r.Written), Transactions: uint64(r.Transactions), Revision: uint64(r.Revision),
	}
	if r.Plan != nil {
		out.Difference = replaceCounts(r.Plan.Summary.Counts)
		out.Digest = r.Plan.Summary.Digest()
		out.Unchanged = r.Plan.Summary.Unchanged
	}
	return out
}

func replaceCounts(c bulk.Counts) *pembav1.ReplaceCounts {
	return &pembav1.ReplaceCounts{Added: c.Added, Changed: c.Changed, Deleted: c.Deleted}
}
