// Package engine answers questions about relationships under a schema: Check,
// Expand, LookupResources and LookupSubjects.
//
// It does not read the clock (the time is an argument), log, read configuration, or use
// the network or disk. It reads relationships through a Reader.
//
// # Reading order
//
//   - check.go evaluates a check, by a walk over any Reader. fixpoint.go answers sets that can depend on
//     themselves, check_negation.go cycles through an exclusion, and value.go combines answers.
//     check_prune.go skips what the subject cannot be in, and check_distance.go applies the depth
//     limit. lookup_resources.go and lookup_subjects.go find the candidates of lookups.
//   - graph*.go give the same answers faster, on the integers of a Reader's graph index; start with graph.go.
//   - checker.go and lookup.go choose between the two evaluators. query.go caches expensive results.
//   - reader.go is what the engine needs of a store. engine.go has Engine and its limits.
//   - lookup_filter*.go restrict a lookup of resources to those that match a filter.
//   - trace.go, reasons.go and remedies*.go explain an answer. expand.go shows the parts of
//     a permission.
package engine
