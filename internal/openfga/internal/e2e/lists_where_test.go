package e2e

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	"github.com/pemba-authz/pemba/internal/request/decisionlog"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
)

// listForms are the ways to read a whole list.
var listForms = map[string]func(*node, context.Context, *fga.ListObjectsRequest) ([]string, error){
	"at once": func(n *node, ctx context.Context, r *fga.ListObjectsRequest) ([]string, error) {
		resp, err := n.ListObjects(ctx, r)
		return resp.GetObjects(), err
	},
	"pages": func(n *node, ctx context.Context, r *fga.ListObjectsRequest) (all []string, _ error) {
		for next := []string{""}; len(next) > 0; {
			var header metadata.MD
			resp, err := n.ListObjects(metadata.AppendToOutgoingContext(ctx, "pemba-limit", "1", "pemba-next", next[0]), r, grpc.Header(&header))
			if err != nil {
				return nil, err
			}
			all = append(all, resp.Objects...)
			next = header.Get("pemba-next")
		}
		return all, nil
	},
	"stream": func(n *node, ctx context.Context, r *fga.ListObjectsRequest) (all []string, _ error) {
		stream, err := n.StreamedListObjects(ctx, &fga.StreamedListObjectsRequest{
			StoreId: r.StoreId, Type: r.Type, Relation: r.Relation, User: r.User, ContextualTuples: r.ContextualTuples, Context: r.Context,
		})
		for err == nil {
			var resp *fga.StreamedListObjectsResponse
			resp, err = stream.Recv()
			if err == nil {
				all = append(all, resp.Object)
			}
		}
		if errors.Is(err, io.EOF) {
			return all, nil
		}
		return nil, err
	},
}

// filterByChecks returns the nodes for which both checks allow. known is false if, for some node,
// neither check denies and one lacks a value.
func (n *node) filterByChecks(t *testing.T, r *fga.ListObjectsRequest, relation, user string) (objects []string, known bool) {
	known = true
	for _, object := range slices.Sorted(slices.Values(nodes)) {
		denied := false
		unknown := false
		for _, key := range []*fga.CheckRequestTupleKey{{Object: object, Relation: r.Relation, User: r.User}, {Object: object, Relation: relation, User: user}} {
			resp, err := n.Check(t.Context(), &fga.CheckRequest{StoreId: r.StoreId, TupleKey: key, ContextualTuples: r.ContextualTuples, Context: r.Context})
			if err != nil {
				wantCode(t, err, fga.ErrorCode_validation_error)
				unknown = true
			} else if !resp.Allowed {
				denied = true
			}
		}
		switch {
		case denied:
		case unknown:
			known = false
		default:
			objects = append(objects, object)
		}
	}
	return objects, known
}

// TestFilteredListsEqualChecks relies on TestWorlds, which compares checks with a reference and with whole lists.
func TestFilteredListsEqualChecks(t *testing.T) {
	n := start(t, server.Config{})
	outcomes := map[string]int{}
	for seed := range *worlds {
		random := rand.New(rand.NewPCG(uint64(seed), 23))
		id := n.newStore(t, "")
		var text string
		for valid := false; !valid; {
			text = drawModel(random)
			_, err := n.writeModel(t.Context(), id, parseModel(t, text))
			valid = err == nil
		}
		allowed := &reference{node: parseModel(t, text).GetTypeDefinitions()[1]}
		draw := func() string {
			for {
				line := drawTuple(random)
				if k := tuple(t, line); allowed.allows(k) && k.User != k.Object+"#"+k.Relation {
					return line
				}
			}
		}
		for question := range 12 {
			if question%4 == 0 { // so that a stale cache would show
				for range 6 {
					line := draw()
					n.load(t, id, "-"+fgamodel.KeyText(tuple(t, line)), line)
				}
			}
			r := &fga.ListObjectsRequest{
				StoreId: id, Type: "node", Relation: pick(random, relations...), User: pick(random, users...),
				Context: values(t, pick(random, "{}", `{"x":true}`, `{"x":false}`)),
			}
			if random.IntN(3) == 0 {
				r.ContextualTuples = &fga.ContextualTupleKeys{TupleKeys: []*fga.TupleKey{tuple(t, draw())}}
			}
			for _, where := range []string{"up@" + pick(random, nodes...), pick(random, relations...) + "@" + pick(random, users...)} {
				relation, user, _ := strings.Cut(where, "@")
				want, known := n.filterByChecks(t, r, relation, user)
				outcomes[fmt.Sprint(known, min(len(want), 2))]++
				for form, list := range listForms {
					got, err := list(n, metadata.AppendToOutgoingContext(t.Context(), "pemba-where", where), r)
					if (err == nil) != known || (known && !slices.Equal(got, want)) {
						t.Fatalf("seed %d, %s of %v where %s: got %s, %v; want %s, known: %t\n%s", seed, form, r, where, got, err, want, known, text)
					}
				}
			}
		}
	}
	t.Log(outcomes)
	if len(outcomes) < 5 {
		t.Errorf("the worlds are too tame: %v", outcomes)
	}
}

func TestWhereHeader(t *testing.T) {
	var out servertest.LogBuffer
	log, err := decisionlog.Open(decisionlog.Config{To: decisionlog.ToWriter(&out), Sample: 1})
	must(t, err)
	n := start(t, server.Config{Decisions: log})
	teams := []string{"a", "a/b", "a%2Fb", "a@b", "a+b", "é"}
	var tuples []string
	for i, team := range teams {
		for _, doc := range []string{"x", "y"} {
			tuples = append(tuples, fmt.Sprintf("doc:%d%s#home@team:%s", i, doc, team), fmt.Sprintf("doc:%d%s#viewer@user:jo", i, doc))
		}
	}
	store := "/stores/" + n.newStore(t, teamModel, tuples...)
	list := store + "/list-objects"
	const body = `{"type":"doc","relation":"view","user":"user:jo"}`

	for i, team := range teams {
		for _, where := range []string{"home@team:" + team, url.QueryEscape("home@team:" + team)} {
			want := fmt.Sprintf(`["doc:%dx","doc:%[1]dy"]`, i)
			for _, name := range []string{"Pemba-Where", "Grpc-Metadata-Pemba-Where"} {
				resp, text := n.request(t, http.MethodPost, list, body, name, where)
				compact := strings.ReplaceAll(text, " ", "") // protojson varies its spaces
				if !strings.Contains(compact, want) || resp.Header.Get("Pemba-Where") == "" {
					t.Errorf("%s: %s: got %s with %v, want %s", name, where, text, resp.Header, want)
				}
			}
		}
	}
	for _, where := range []string{"home", "@team:a", "home@", "home@team:", "home@team", "hom@team:a", "home@taem:a", "home@team:a#x", "home@team:a, home@team:b", "home%4", "home@team:\xe9"} {
		n.wantHTTP(t, http.StatusBadRequest, "Pemba-Where", list, body, "Pemba-Where", where)
	}
	n.wantHTTP(t, http.StatusBadRequest, "2 values", list, body, "Pemba-Where", "home@team:a", "Grpc-Metadata-Pemba-Where", "home@team:b")
	for _, path := range []string{"/read", "/access/v1/search/resource"} {
		const search = `{"subject":{"type":"user","id":"jo"},"action":{"name":"view"},"resource":{"type":"doc"}}`
		n.wantHTTP(t, http.StatusBadRequest, "does not support the header", store+path, search, "Pemba-Where", "home@team:é", "Content-Type", "application/json")
	}

	filters := []string{"", "home@team:a", "home@team:a/b", "viewer@team:a"}
	for _, issued := range filters[:3] {
		next := n.wantHTTP(t, http.StatusOK, "x", list, body, "Pemba-Where", issued, "Pemba-Limit", "1").Get("Pemba-Next")
		for _, sent := range filters {
			if sent == issued {
				n.wantHTTP(t, http.StatusOK, `y"`, list, body, "Pemba-Where", sent, "Pemba-Next", next)
			} else {
				n.wantHTTP(t, http.StatusBadRequest, "invalid_continuation_token", list, body, "Pemba-Where", sent, "Pemba-Next", next)
			}
		}
	}

	must(t, log.Close())
	if want := `"where":"home@team:a/b"`; !out.Has(want) {
		t.Errorf("no %s in %s", want, out.Text())
	}
}
