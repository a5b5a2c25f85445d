package pembaapi_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/client"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// replacing returns confirmed options for filters of the form TYPE or TYPE:ID.
func replacing(filters ...string) *pembav1.ReplaceOptions {
	o := &pembav1.ReplaceOptions{AllowDeletes: true, AllowEmpty: true}
	for _, text := range filters {
		typeName, id, _ := strings.Cut(text, ":")
		o.Filters = append(o.Filters, &v1.RelationshipFilter{ResourceType: typeName, OptionalResourceId: id})
	}
	return o
}

func sendReplace(ctx context.Context, conn grpc.ClientConnInterface, requests ...*pembav1.ReplaceRequest) (last *pembav1.ReplaceResponse, _ error) {
	stream, err := pembav1.NewTransactionServiceClient(conn).ReplaceRelationships(ctx)
	if err != nil {
		return nil, err
	}
	for _, r := range requests {
		_ = stream.Send(r) // Recv has the reason
	}
	_ = stream.CloseSend() // likewise
	for {
		next, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return last, nil
		} else if err != nil {
			return last, err
		}
		last = next
	}
}

func replaceWith(ctx context.Context, h *servertest.Harness, o *pembav1.ReplaceOptions, lines ...string) (*pembav1.ReplaceResponse, error) {
	input := &pembav1.ReplaceRequest{End: true}
	for _, line := range lines {
		input.Relationships = append(input.Relationships, servertest.Relationship(h, line))
	}
	return sendReplace(ctx, h.Conn, &pembav1.ReplaceRequest{Options: o}, input)
}

// drawReplacement keeps some of the stored matches. Its operation fails unless they equal its input afterwards.
func (s *sequence) drawReplacement() operation {
	filters := []string{s.pick("doc", "doc", "doc:a", "group"), s.pick("doc:b", "group", "group:a")}
	matching := func(lines []string) []string {
		return slices.DeleteFunc(lines, func(line string) bool {
			return !strings.HasPrefix(line, filters[0]) && !strings.HasPrefix(line, filters[1])
		})
	}
	kept := slices.DeleteFunc(s.stateAt(s.Replica.Head()).lines, func(string) bool { return s.IntN(2) == 0 })
	lines := matching(slices.Concat(kept, s.randomLines(kept)))
	if s.place.isStore() { // its replacement is one transaction, so at most two go and two come
		lines = matching(s.stateAt(s.Replica.Head()).lines)
		s.Shuffle(len(lines), func(i, j int) { lines[i], lines[j] = lines[j], lines[i] })
		lines = lines[min(2, len(lines)):]
		added := matching(s.randomLines(lines))
		lines = append(lines, added[:min(2, len(added))]...)
	}
	o := replacing(filters...)
	o.BatchSize = uint32(1 + s.IntN(3))
	return operation{name: fmt.Sprint("replace ", filters), writes: lines, run: func(ctx context.Context) error {
		if _, err := replaceWith(s.place.selected(liftingBans(ctx)), s.Harness, o, lines...); err != nil {
			return err
		}
		if stored := matching(s.stateAt(s.Replica.Head()).lines); !slices.Equal(slices.Sorted(slices.Values(stored)), slices.Sorted(slices.Values(lines))) {
			return fmt.Errorf("the matches are %s, want %s", stored, lines)
		}
		return nil
	}}
}

func (s *sequence) replaceMatching() { s.perform(s.drawReplacement()) }

// TestReplacementRaces lets a write or another replacement overtake a transaction that is about to
// be proposed.
func TestReplacementRaces(t *testing.T) {
	for seed := range testenv.Size[uint64](10, 40) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			s := &sequence{Stepper: servertest.StartStepper(t, 100), Rand: rand.New(rand.NewPCG(seed, 1)), names: [3]string{"rel0", "rel1", "rel2"}}
			for range 3 {
				s.rules = append(s.rules, s.expression(2))
			}
			s.WriteSchema(s.schema())
			for range 6 {
				op := s.drawReplacement()
				other := s.drawReplacement().run
				if lines := s.randomLines(nil); s.IntN(2) == 0 {
					other = func(ctx context.Context) error {
						return writeBulk(ctx, s.Stepper, &pembav1.WriteBulkOptions{}, lines[0])
					}
				}
				var raced atomic.Uint64
				beforeTransaction(s.Stepper, 1+s.IntN(3), func(context.Context) {
					if err := other(t.Context()); err != nil {
						t.Error(err)
					}
					// A write outside the filters counts as following the transaction that it overtakes.
					raced.Store(uint64(s.Replica.Head() + 1))
				})
				start := s.Replica.Head()
				s.Require(op.run(t.Context()))
				s.verify(op, start, min(store.Revision(raced.Load()), s.Replica.Head()), false)
			}
		})
	}
}

// The two differences have no relationship in common, and together they would let Bo view.
func TestReplacementKeepsBanUnderConcurrentGrant(t *testing.T) {
	const ban, grant = "document:b#banned@user:bo", "document:b#viewer@user:bo"
	for _, confirmed := range []bool{false, true} {
		s := startBannedGroups(t, 4)
		s.Write(ban)
		o := replacing("document:b")
		if confirmed {
			o.AllowDeletes = false
			plan, err := replaceWith(t.Context(), s.Harness, o)
			if err != nil || !plan.NeedsConfirmation || plan.Complete || plan.Transactions > 0 {
				t.Fatal(plan, err)
			}
			o.ExpectedDigest = plan.Digest
		}
		beforeTransaction(s, 1, func(context.Context) { s.Write(grant) })
		done, err := replaceWith(t.Context(), s.Harness, o)
		if confirmed {
			s.Fails(err, codes.Aborted, "not the one that was confirmed")
		} else if err != nil || done.Written.Deleted != 2 || done.Transactions != 1 {
			t.Fatal(done, err)
		}
		if s.MayView("document:b", "user:bo") {
			t.Error("the ban was lifted")
		}
	}
}

func TestReplacementRefusesBeforeWriting(t *testing.T) {
	s := startBannedGroups(t, 4)
	type requests = []*pembav1.ReplaceRequest
	first := &pembav1.ReplaceRequest{Options: replacing("document")}
	end := &pembav1.ReplaceRequest{End: true}
	line := func(text string) *pembav1.ReplaceRequest {
		return &pembav1.ReplaceRequest{Relationships: []*v1.Relationship{servertest.Relationship(t, text)}}
	}
	head := s.Replica.Head()
	for want, sent := range map[string]requests{
		"must have options":     {end},
		"specify 1 to 100":      {{Options: replacing()}, end},
		"selects everything":    {{Options: replacing("")}, end},
		"documnet":              {{Options: replacing("documnet")}, end},
		"allow_empty":           {{Options: &pembav1.ReplaceOptions{Filters: first.Options.Filters, AllowDeletes: true}}, end},
		"may be incomplete":     {first, line("document:a#owner@user:ana")},
		"only the first":        {first, first, end},
		"no message may follow": {first, end, end},
		"matches no filter":     {first, line("group:a#member@user:ana"), end},
		"ownr":                  {first, line("document:a#ownr@user:ana"), end},
	} {
		_, err := sendReplace(t.Context(), s.Conn, sent...)
		if code := status.Code(err); code != codes.InvalidArgument && code != codes.FailedPrecondition || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	_, err := sendReplace(metadata.AppendToOutgoingContext(t.Context(), "idempotency-key", "k"), s.Conn, first, end)
	s.Fails(err, codes.InvalidArgument, "no idempotency key")
	if s.Replica.Head() != head {
		t.Error("a refused replacement has written")
	}
}

func TestReplacementUnderConstraints(t *testing.T) {
	s := servertest.StartStepper(t, 10_000)
	s.WriteSchema(`use constraint
use expiration
definition user {}
definition doc {
	relation owner: user
	relation guest: user with expiration
	constraint has_owner = at_least_one(owner)
}`)
	guest := "#guest@user:bo[expiration:" + s.Clock.Now().Add(time.Second).Format(time.RFC3339) + "]"
	s.Write("doc:old#owner@user:ana", "doc:old"+guest)
	var lines []string
	for i := range 1_200 { // the difference is checked in several parts
		lines = append(lines, fmt.Sprintf("doc:%01000d%s", i, guest), fmt.Sprintf("doc:%01000d#owner@user:ana", i))
	}
	done, err := replaceWith(t.Context(), s.Harness, replacing("doc"), append(lines, "doc:orphan"+guest)...)
	if !strings.Contains(fmt.Sprint(err), "doc:orphan") || done.Transactions > 0 {
		t.Fatal(done, err)
	}
	s.Clock.Set(s.Clock.Now().Add(2 * time.Second))
	done, err = replaceWith(t.Context(), s.Harness, replacing("doc"), "doc:old#owner@user:ana", "doc:other"+guest)
	if err != nil || done.Transactions > 0 {
		t.Fatal("expired relationships are a difference:", done, err)
	}
	done, err = replaceWith(t.Context(), s.Harness, replacing("doc"))
	if err != nil || done.Written.Deleted != 1 {
		t.Fatal("the expired guest must be deleted, but not counted:", done, err)
	}
}

func TestReplacementByScopedKey(t *testing.T) {
	keys, withKeys := servertest.TeamKeys(t, "", "types=document,group,user writes=group")
	h := servertest.Start(t, withKeys)
	if _, err := v1.NewSchemaServiceClient(h.Conn).WriteSchema(keys[0], &v1.WriteSchemaRequest{Schema: bannedGroupsSchema}); err != nil {
		t.Fatal(err)
	}
	for filter, want := range map[string]codes.Code{"group:a": codes.OK, "document": codes.PermissionDenied} {
		if _, err := replaceWith(keys[1], h, replacing("group", filter), "group:a#member@user:ana"); status.Code(err) != want {
			t.Errorf("%s: got %v, want %s", filter, err, want)
		}
	}
}

func TestReplacementByClientOfEveryMember(t *testing.T) {
	members := servertest.StartCluster(t, 3, nil)
	members[0].WriteSchema(bannedGroupsSchema)
	const users = 1_000 // several messages
	for n, h := range members {
		inputErr := errors.New("the database has failed")
		r := client.Replacement{Filters: []client.Filter{{ResourceType: "group"}}, Relationships: func(yield func(client.Relationship, error) bool) {
			for i := range users {
				if !yield(client.Relationship{Resource: client.Object{Type: "group", ID: "staff"}, Relation: "member", Subject: client.Subject{Type: "user", ID: fmt.Sprint(n, "_", i)}}, nil) {
					return
				}
			}
			if inputErr != nil {
				yield(client.Relationship{}, inputErr)
			}
		}}
		c := client.New(h.Conn)
		if _, err := c.Replace(t.Context(), r); !errors.Is(err, inputErr) {
			t.Fatal(err)
		}
		inputErr = nil
		for _, r.DryRun = range []bool{true, false} {
			done, err := c.Replace(t.Context(), r)
			if err != nil || done.Added != users || done.Deleted != min(n, 1)*users || done.Token == "" {
				t.Fatal(r.DryRun, done, err)
			}
			r.Digest = done.Digest
		}
	}
}

// The second call has a smaller difference, and must still recognize the suspension as its own.
func TestReplacementEndsItsSuspension(t *testing.T) {
	s := startBannedGroups(t, 4)
	lines := nestedGroups(20, 1)
	_, err := replaceWith(t.Context(), s.Harness, replacing("group"), lines...)
	s.Fails(err, codes.FailedPrecondition, "--suspend")
	_, err = replaceWith(interrupted(suspending(t.Context()), s, 4), s.Harness, replacing("group"), lines...)
	s.Fails(err, codes.Canceled, "")
	s.Fails(checkError(s, "view"), codes.FailedPrecondition, "suspended")
	slices.Reverse(lines)
	_, err = replaceWith(suspending(t.Context()), s.Harness, replacing("group"), lines...)
	s.Require(err)
	s.Require(checkError(s, "view"))
}
