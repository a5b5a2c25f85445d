package logqueue

import (
	"context"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"time"
)

// Handler is a slog.Handler that calls the Handle method of another in the background.
type Handler struct {
	to    slog.Handler
	queue *queue[record] // shared with the handlers derived from this one
}

type record struct {
	ctx context.Context
	to  slog.Handler
	slog.Record
}

// NewHandler returns a Handler that passes records to another.
func NewHandler(to slog.Handler) *Handler {
	return &Handler{to: to, queue: &queue[record]{
		deliver: func(records []record) (int, error) {
			r := &records[0]
			return 1, r.to.Handle(r.ctx, r.Record)
		},
		report: func(dropped uint64) error { return Report(to, dropped) },
	}}
}

// Report passes the notice of dropped lines to a handler. It is an error, so that no level hides it.
func Report(to slog.Handler, dropped uint64) error {
	notice := slog.NewRecord(time.Now(), slog.LevelError, DroppedMessage, 0)
	notice.AddAttrs(slog.Uint64("dropped", dropped))
	return to.Handle(context.Background(), notice)
}

// Enabled implements slog.Handler.
func (h *Handler) Enabled(ctx context.Context, level slog.Level) bool {
	return h.to.Enabled(ctx, level)
}

// valueOverhead is the assumed size of a record or attribute, without its text.
const valueOverhead = 64

// Handle implements slog.Handler. It never blocks or fails.
func (h *Handler) Handle(ctx context.Context, r slog.Record) error {
	detached := slog.NewRecord(r.Time, r.Level, r.Message, r.PC)
	size := valueOverhead + len(r.Message)
	r.Attrs(func(a slog.Attr) bool {
		a.Value = detach(a.Value)
		detached.AddAttrs(a)
		size += valueOverhead + len(a.Value.String())
		return true
	})
	h.queue.add(record{context.WithoutCancel(ctx), h.to, detached}, size)
	return nil
}

// detach returns a value that shares no mutable memory with the caller, who continues meanwhile.
func detach(v slog.Value) slog.Value {
	v = v.Resolve()
	if v.Kind() == slog.KindGroup {
		attrs := slices.Clone(v.Group())
		for i := range attrs {
			attrs[i].Value = detach(attrs[i].Value)
		}
		return slog.GroupValue(attrs...)
	}
	if v.Kind() != slog.KindAny {
		return v
	}
	switch value := v.Any().(type) {
	case nil, error:
		return v
	case []string:
		return slog.AnyValue(slices.Clone(value))
	}
	switch reflect.TypeOf(v.Any()).Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Map, reflect.Struct, reflect.Array:
		return slog.StringValue(fmt.Sprintf("%+v", v.Any()))
	}
	return v
}

// WithAttrs implements slog.Handler.
func (h *Handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &Handler{to: h.to.WithAttrs(attrs), queue: h.queue}
}

// WithGroup implements slog.Handler.
func (h *Handler) WithGroup(name string) slog.Handler {
	return &Handler{to: h.to.WithGroup(name), queue: h.queue}
}

// Flush waits until the earlier records are handled, for at most a few seconds.
func (h *Handler) Flush() { h.queue.flush() }
