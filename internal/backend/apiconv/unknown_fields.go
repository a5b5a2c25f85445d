package apiconv

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/time/rate"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
)

// UnknownFields decides about fields of HTTP requests that their message does not have.
// They are ignored, so that clients of later versions work. But no write ignores one that could
// restrain it (see unknown_writes.go). Strict requests also refuse a near miss of a known field.
// So does a contextual relationship, which would otherwise hold unconditionally.
// No request ignores a field that names a store (see NamesStore) or has contextual relationships.
// No lookup of resources ignores a filter (see NamesFilter).
type UnknownFields struct {
	log     *slog.Logger
	lines   *rate.Limiter
	ignored *prometheus.CounterVec
	writes  func() map[protoreflect.FullName]bool // the request messages of writes
	strict  func() map[protoreflect.FullName]bool // those, and the ones of strict reads
}

// NewUnknownFields returns the rule. isWrite reports whether a method can change something, and
// isStrict whether it refuses near misses, as every write must.
func NewUnknownFields(log *slog.Logger, registry prometheus.Registerer, isWrite, isStrict func(protoreflect.MethodDescriptor) bool) *UnknownFields {
	u := &UnknownFields{
		log: log, lines: rate.NewLimiter(rate.Every(10*time.Second), 20), writes: requestsOf(isWrite), strict: requestsOf(isStrict),
		ignored: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "pemba_http_unknown_fields_total", Help: "Unknown fields ignored in HTTP requests.",
		}, []string{"request"}),
	}
	registry.MustRegister(u.ignored)
	return u
}

// refuseNearMiss returns the error for an unknown field of m that resembles a known one, or nil.
// at is the path to m.
func refuseNearMiss(m protoreflect.MessageDescriptor, at, name string) error {
	if meant := nearestField(m, name); meant != "" {
		return fmt.Errorf("unknown field %q: did you mean %q? Nothing of this message was written", at+name, meant)
	}
	return nil
}

// ignore counts and logs an unknown field, given by its path.
func (u *UnknownFields) ignore(request protoreflect.FullName, field string) {
	u.ignored.WithLabelValues(string(request)).Inc()
	if u.lines.Allow() {
		u.log.Warn("ignoring an unknown field of an HTTP request", "request", string(request), "field", fmt.Sprintf("%.200s", field))
	}
}

// contextualFields returns the names of the fields that have contextual relationships.
func contextualFields() []protoreflect.Name {
	return []protoreflect.Name{"contextual_relationships", "contextual_tuples"}
}

// refuseContextualField returns the error for an unknown field of m that has contextual
// relationships, or nil. The answer without them could miss a ban.
func refuseContextualField(m protoreflect.MessageDescriptor, at, name string, value any) error {
	if !strings.HasPrefix(fieldSpellings(name)[0], "contextual") || m.ParentFile().Package() == "openfga.v1" {
		return nil
	}
	if list, isList := value.([]any); value == nil || (isList && len(list) == 0) {
		return nil
	}
	for _, known := range contextualFields() {
		if f := m.Fields().ByName(known); f != nil {
			return fmt.Errorf("unknown field %q: did you mean %q?", at+name, f.JSONName())
		}
	}
	return fmt.Errorf("unknown field %q: only the requests of /pemba/v1/contextual/ take contextualRelationships, at their top level", at+name)
}

// CheckOutsideMessage applies the same rules to the query of a request, and to the body of a DELETE.
func (u *UnknownFields) CheckOutsideMessage(ctx context.Context, request protoreflect.Message) error {
	name := request.Descriptor().FullName()
	if !u.strict()[name] {
		return nil
	}
	text, _ := ctx.Value(queryKey{}).(string)
	unknown, err := unknownParameters(request.Descriptor(), text)
	if err != nil {
		return status.Errorf(codes.InvalidArgument, "the query is not valid for this request: %v", err)
	}
	if u.writes()[name] {
		if err := checkUnread(ctx, request); err != nil {
			return status.Error(codes.InvalidArgument, err.Error())
		}
	}
	for _, path := range unknown {
		u.ignore(name, path)
	}
	return nil
}

// unknownParameters returns the paths in a query that a request lacks, or the error for a near miss.
func unknownParameters(request protoreflect.MessageDescriptor, text string) ([]string, error) {
	var unknown []string
	query, _ := url.ParseQuery(text) // the gateway refuses a malformed query where it reads one
	for _, path := range slices.Sorted(maps.Keys(query)) {
		m := request
		at := ""
		path, _, _ = strings.Cut(path, "[") // the key of a map
		for name := range strings.SplitSeq(path, ".") {
			f := fieldByName(m, name)
			if f == nil {
				if err := refuseNearMiss(m, at, name); err != nil {
					return nil, err
				}
				unknown = append(unknown, at+name)
			}
			if f == nil || f.Message() == nil {
				break
			}
			m = f.Message()
			at += name + "."
		}
	}
	return unknown, nil
}

func fieldByName(m protoreflect.MessageDescriptor, name string) protoreflect.FieldDescriptor {
	if f := m.Fields().ByJSONName(name); f != nil {
		return f
	}
	return m.Fields().ByTextName(name)
}

// nearestField returns the JSON name of the field that differs from name only in case,
// separators, the prefix "optional", number and one typo, or that is the same restriction of a
// relationship; "" if there is none.
func nearestField(m protoreflect.MessageDescriptor, name string) string {
	const shortestWithTypo = 3 // one edit turns any shorter name into an unrelated one
	given := fieldSpellings(name)
	nearest := restrictionField(m, given[1])
	for i := range m.Fields().Len() {
		known := m.Fields().Get(i).JSONName()
		for form, spelling := range fieldSpellings(known) {
			if spelling == given[form] {
				return known
			}
			if nearest == "" && len(spelling) >= shortestWithTypo && oneEditApart(spelling, given[form]) {
				nearest = known
			}
		}
	}
	return nearest
}

// restrictionField maps the terms of the schema languages for an expiration and a caveat to the fields
// of a relationship or tuple, which have other names.
func restrictionField(m protoreflect.MessageDescriptor, spelling string) string {
	var candidates []protoreflect.Name
	switch {
	case m.Fields().ByName("relation") == nil:
	case strings.HasPrefix(spelling, "expir"):
		candidates = []protoreflect.Name{"optional_expires_at"}
	case strings.HasPrefix(spelling, "caveat"), strings.HasPrefix(spelling, "condition"):
		candidates = []protoreflect.Name{"optional_caveat", "condition"}
	}
	for _, name := range candidates {
		if f := m.Fields().ByName(name); f != nil {
			return f.JSONName()
		}
	}
	return ""
}

var fieldSeparators = strings.NewReplacer("_", "", "-", "", " ", "")

// fieldSpellings returns a name in lower case, also without "optional", and that in the
// singular.
func fieldSpellings(name string) [3]string {
	folded := fieldSeparators.Replace(strings.ToLower(name))
	bare := strings.TrimPrefix(folded, "optional")
	if stem, ok := strings.CutSuffix(bare, "ies"); ok {
		return [3]string{folded, bare, stem + "y"}
	}
	if stem, ok := strings.CutSuffix(bare, "sses"); ok {
		return [3]string{folded, bare, stem + "s"}
	}
	return [3]string{folded, bare, strings.TrimSuffix(bare, "s")}
}

// oneEditApart reports whether one insertion, deletion, substitution or transposition
// makes two texts equal.
func oneEditApart(a, b string) bool {
	for a != "" && b != "" && a[0] == b[0] {
		a = a[1:]
		b = b[1:]
	}
	for a != "" && b != "" && a[len(a)-1] == b[len(b)-1] {
		a = a[:len(a)-1]
		b = b[:len(b)-1]
	}
	return max(len(a), len(b)) <= 1 || (len(a) == 2 && len(b) == 2 && a[0] == b[1] && a[1] == b[0])
}

// requestsOf returns a function that finds the request messages of some methods, once.
func requestsOf(selects func(protoreflect.MethodDescriptor) bool) func() map[protoreflect.FullName]bool {
	return sync.OnceValue(func() map[protoreflect.FullName]bool {
		requests := map[protoreflect.FullName]bool{}
		for file := range protoregistry.GlobalFiles.RangeFiles {
			for i := range file.Services().Len() {
				methods := file.Services().Get(i).Methods()
				for j := range methods.Len() {
					if m := methods.Get(j); selects(m) {
						requests[m.Input().FullName()] = true
					}
				}
			}
		}
		return requests
	})
}
