package rpc

import (
	"cmp"
	"context"
	"slices"
	"strings"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/protocol/attribution"
	"github.com/pemba-authz/pemba/internal/protocol/changeid"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/protocol/sourcestate"
)

// selectors are the request headers that choose the data on which a call acts. A call that
// ignored one would succeed on other data than the caller named.
//
// Headers that only permit or tune something, such as Pemba-Suspend, are not selectors: clients
// attach them to every call. Nor is Pemba-Next, which only continues the list that issued it.
var selectors = []struct {
	header  string
	allowed func(Policy) bool
	use     string // completes "it applies only to"
}{
	{
		headers.Store, func(p Policy) bool { return p.Has(TakesStore) },
		"PlanWrite, WriteBulk, DeleteMatching, DeleteObject, ReplaceRelationships and PlanReplacement; other calls of a store have the field store_id",
	},
	{
		headers.At, func(p Policy) bool { return p.Has(TakesAt) },
		"a store's checks, lists, Expand, AuthZEN endpoints, and reads of tuples, models and assertions; on the main schema, set consistency.at_exact_snapshot",
	},
	{
		headers.IDPrefix, func(p Policy) bool { return p.Has(TakesIDPrefix) },
		"lookups and AuthZEN's subject and resource searches on the main schema",
	},
	{
		headers.Where, func(p Policy) bool { return p.Has(TakesWhere) },
		"a store's ListObjects and StreamedListObjects; on the main schema, call LookupResourcesWhere",
	},
	{
		headers.IfVersion, func(p Policy) bool { return p.Has(TakesIfVersion) },
		"a store's WriteAuthorizationModel; on the main schema, set if_version of WriteSchemaText",
	},
	{
		// Elsewhere it is a page size without effect, which an SDK may send with every call.
		headers.Limit, func(p Policy) bool { return !p.Has(ChangesMatches) },
		"ListObjects and ListUsers, and would not limit this change",
	},
}

// CheckSelectors refuses a selector that a policy does not allow. values returns the values of a
// header; an empty value selects nothing. It also validates Pemba-Unordered and Pemba-Change-Id.
func CheckSelectors(p Policy, values func(header string) []string) error {
	for _, s := range selectors {
		if !s.allowed(p) && slices.ContainsFunc(values(s.header), func(value string) bool { return value != "" }) {
			return apiconv.Invalid("this call does not support the header %s: omit it. It applies only to %s", s.header, s.use)
		}
	}
	// An unset variable must not turn a store's delete into the main schema's.
	if given := values(headers.Store); p.Has(TakesStore) && (len(given) > 1 || slices.Contains(given, "")) {
		return apiconv.Invalid("the header %s has the values %.80q; send the id of one store, or omit it for the main schema", headers.Store, given)
	}
	if p.Has(Writes) {
		if err := cmp.Or(refuseDryRun(values), checkChangeID(values), checkBoolean(headers.AllowGain, values), checkBoolean(headers.AllowRemaining, values)); err != nil {
			return err
		}
		if _, err := attribution.FromHeaders(values); err != nil { // a dry run would not notice
			return apiconv.Invalid("%v", err)
		}
	}
	return checkUnordered(values)
}

func checkBoolean(header string, values func(header string) []string) error {
	given := values(header)
	if len(given) > 1 || (len(given) == 1 && !slices.Contains([]string{"true", "false", ""}, given[0])) {
		return apiconv.Invalid(`the header %s has the values %.80q; send "true" once, or omit it`, header, given)
	}
	return nil
}

func refuseDryRun(values func(header string) []string) error {
	for _, header := range apiconv.DryRunHeaders() {
		if slices.ContainsFunc(values(header), func(value string) bool { return !slices.Contains([]string{"", "false", "0"}, strings.ToLower(value)) }) {
			return apiconv.Invalid("the header %s asks for a dry run, which no header provides: omit it. Nothing was written", header)
		}
	}
	return nil
}

func checkChangeID(values func(header string) []string) error {
	given := values(headers.ChangeID)
	part := strings.Join(values(headers.ChangePart), ",")
	if len(given) == 0 && part == "" {
		return nil
	}
	position, input, _ := strings.Cut(part, " ")
	if part != "" && (input == "" || !slices.Contains([]string{changeid.FirstPart, changeid.MiddlePart, changeid.LastPart}, position)) {
		return apiconv.Invalid("the header %s has the value %.80q; send first, middle or last, followed by a space and a name for the input", headers.ChangePart, part)
	}
	if _, err := changeid.Parse(strings.Join(given, ",")); err != nil {
		return apiconv.Invalid("the header %s: %v", headers.ChangeID, err)
	}
	return nil
}

// checkUnordered refuses a request whose choice between an outage and excess access is unclear.
func checkUnordered(values func(header string) []string) error {
	if slices.Contains(values(headers.Unordered), "true") && slices.Contains(values(headers.Suspend), "true") {
		return apiconv.Invalid("the headers %s and %s are alternatives: send one of them", headers.Unordered, headers.Suspend)
	}
	return checkBoolean(headers.Unordered, values)
}

// UnknownHeader returns the error for a misspelled header, or one of a newer release. Like a selector,
// it may change the meaning of a call.
func UnknownHeader(name string) error {
	return apiconv.Invalid("this server does not know the header %.80q: correct or omit it, or upgrade the server", strings.ToLower(name))
}

// checkSelectorsOf applies CheckSelectors to a call, and refuses unknown headers. Health checks and
// reflection read no data, and tools send them the headers of the call that follows.
func checkSelectorsOf(ctx context.Context, method string) error {
	p := PolicyOf(method)
	if p.Role == RoleNone {
		return nil
	}
	if name := headers.Unknown(ctx); name != "" {
		return UnknownHeader(name)
	}
	return CheckSelectors(p, func(header string) []string { return headers.Values(ctx, header) })
}

// awaitAtLeast honors Pemba-At-Least for reads: once this node has the revision, every snapshot of
// the present includes it. OpenFGA's API and the portal wait when they open their snapshots.
func (s *Server) awaitAtLeast(ctx context.Context, method string) error {
	token := apiconv.Header(ctx, headers.AtLeast)
	if token == "" || needs(method) == RoleNone || openfga.Serves(method) || isOperational(method) {
		return nil
	}
	awaitsSource := PolicyOf(method).Has(AwaitsSource) && strings.HasPrefix(token, sourcestate.TokenPrefix)
	if needs(method) > RoleRead && !awaitsSource {
		return nil
	}
	snap, err := s.backend.Snapshot(ctx, atLeastAsFresh(token))
	if err != nil {
		return err
	}
	snap.Close()
	return nil
}

func atLeastAsFresh(token string) *v1.Consistency {
	return &v1.Consistency{Requirement: &v1.Consistency_AtLeastAsFresh{AtLeastAsFresh: apiconv.FromToken(token)}}
}
