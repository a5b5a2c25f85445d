package checkjson

import (
	"math/rand/v2"
	"strings"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/jsonedit"
)

const (
	sampleContext  = `"context":{"hour":9,"name":"a","device":{"tags":["x",null,1.5],"trusted":true}}`
	sampleQuestion = `"resource":{"objectType":"doc","object_id":"a"},"permission":"view",` +
		`"subject":{"object":{"object_type":"team","objectId":"b"},"optionalRelation":"member"},` + sampleContext
	sampleKey           = `"user":"user:b","relation":"view","object":"doc:a"`
	sampleStoreQuestion = `"tuple_key":{` + sampleKey + `},` + sampleContext +
		`,"contextual_tuples":{"tuple_keys":[{` + sampleKey + `,"condition":{"name":"c","context":{"a":1}}}]}`
)

var samples = []string{
	`{` + sampleQuestion + `,"consistency":{"fullyConsistent":true},"withTracing":true}`,
	`{"items":[{` + sampleQuestion + `},{}],"consistency":{"atLeastAsFresh":{"token":"t"}},"with_tracing":true}`,
	`{"consistency":{"minimize_latency":false}}`,
	`{"consistency":{"at_exact_snapshot":{"token":"t"},"fullyConsistent":null}}`,
	`{` + sampleStoreQuestion + `,"store_id":"s","authorization_model_id":"m","consistency":"HIGHER_CONSISTENCY","trace":true}`,
	`{"checks":[{` + sampleStoreQuestion + `,"correlation_id":"1"},{` + sampleStoreQuestion + `}],"store_id":"s","authorization_model_id":"m","consistency":"MINIMIZE_LATENCY"}`,
}

// compareParsers reads a text as each request, and reports whether any was understood.
func compareParsers(t *testing.T, text string) (understood bool) {
	t.Helper()
	for _, got := range []proto.Message{&v1.CheckPermissionRequest{}, &v1.CheckBulkPermissionsRequest{}, &fga.CheckRequest{}, &fga.BatchCheckRequest{}} {
		want := proto.Clone(got)
		input := []byte(text)
		if Unmarshal(input, got) {
			understood = true
			if err := protojson.Unmarshal([]byte(text), want); err != nil {
				t.Fatalf("%.2000q is accepted as %T, but protojson says: %v", text, got, err)
			}
		}
		if string(input) != text {
			t.Fatalf("%q was changed to %q", text, input)
		}
		clear(input) // the message must not refer to it
		if !proto.Equal(got, want) {
			t.Fatalf("%q\n got %v\nwant %v", text, got, want)
		}
		if bulk, ok := got.(*v1.CheckBulkPermissionsRequest); ok {
			compareEchoes(t, bulk.Items)
		}
	}
	return understood
}

func TestUnmarshalAgreesWithProtojson(t *testing.T) {
	for _, text := range samples {
		if !compareParsers(t, text) {
			t.Errorf("declined %s", text)
		}
	}
	r := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	total := testenv.Size(10_000, 100_000)
	understood := 0
	for range total {
		if compareParsers(t, jsonedit.Edit(r, samples)) {
			understood++
		}
	}
	if understood < total/20 || understood > total/2 {
		t.Errorf("%d of %d texts were understood, so one outcome is hardly tested", understood, total)
	}
}

func TestUnmarshalDeclines(t *testing.T) {
	for _, text := range []string{
		``, `null`, `{`, `{"consistency":{"minimizeLatency":true,"fullyConsistent":true}}`,
		`{"context":{"a":` + strings.Repeat("[", maxDepth) + strings.Repeat("]", maxDepth) + `}}`,
	} {
		if compareParsers(t, text) {
			t.Errorf("understood %s", text)
		}
	}
}

func FuzzUnmarshal(f *testing.F) {
	corpus := testenv.NewCorpus(f)
	for _, text := range samples {
		corpus.Add(text)
	}
	corpus.Fuzz(func(t *testing.T, text string) { compareParsers(t, text) })
}
