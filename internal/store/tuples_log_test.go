package store

import (
	"bytes"
	"math/rand/v2"
	"testing"
)

// Pages are part of the state's hash, so the shortcut must not change a byte.
func TestTupleLineEqualsEncoder(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for i := range 5000 {
		form := tupleJSON{Key: [6]string{"doc", "a<b>&", "viewer", "user", "ana@example.com"}, Time: random.Int64() - 1<<62, Delete: i%2 == 0}
		form.Key[random.IntN(len(form.Key))] += []string{"", string([]byte{byte(i / 3)}), "\u2028"}[i%3]
		if i%7 == 0 {
			form.Caveat = "by_day"
		}
		if i%11 == 0 {
			form.Context = map[string]any{"day": true}
		}
		var got, want bytes.Buffer
		if err := form.encode(&got); err != nil {
			t.Fatal(err)
		}
		if err := encodeLine(&want, form); err != nil || got.String() != want.String() {
			t.Fatalf("got %s, want %s (%v)", &got, &want, err)
		}
	}
}
