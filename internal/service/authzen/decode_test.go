package authzen

import (
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/jsonedit"
)

var sampleEvaluations = []string{
	`{"subject":{"type":"user","id":"ana","properties":{"level":3}},"action":{"name":"view","properties":{"method":"GET"}},` +
		`"resource":{"type":"doc","id":"a"},"context":{"hour":9,"device":{"tags":["x",null,1.5],"trusted":true}}}`,
	`{"action":{"name":"view"},"options":{"evaluations_semantic":"execute_all"},"evaluations":[{"resource":{"type":"doc","id":"a"}},{}]}`,
}

func compareDecoders(t *testing.T, text string) (understood bool) {
	t.Helper()
	got := decodeEvaluation([]byte(text))
	if got == nil {
		return false
	}
	want := &authZENRequest{}
	if err := unmarshal("the request", []byte(text), want); err != nil || !reflect.DeepEqual(got, want) {
		t.Fatalf("%q\n got %+v\nwant %+v, error %v", text, got, want, err)
	}
	return true
}

func TestDecodersAgree(t *testing.T) {
	for _, text := range sampleEvaluations {
		if !compareDecoders(t, text) {
			t.Errorf("declined %s", text)
		}
	}
	r := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	for range testenv.Size(5_000, 100_000) {
		compareDecoders(t, jsonedit.Edit(r, sampleEvaluations))
	}
}

func FuzzDecodeEvaluation(f *testing.F) {
	corpus := testenv.NewCorpus(f)
	for _, text := range sampleEvaluations {
		corpus.Add(text)
	}
	corpus.Fuzz(func(t *testing.T, text string) { compareDecoders(t, text) })
}
