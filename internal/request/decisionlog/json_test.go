package decisionlog

import (
	"bytes"
	"encoding/json"
	"math/rand/v2"
	"reflect"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/testenv"
)

func randomText(random *rand.Rand) string {
	pieces := []string{"user:bo", "#", " ", "~", "<>&", `"`, `\`, "\n", "\x7f", "é", "\u2028", "\u2029", "\ufffd", "😀", "\xe2\x80", "\xed\xa0\x80"}
	var text []byte
	for range random.IntN(4) {
		if random.IntN(4) == 0 {
			text = append(text, byte(random.Uint32()))
		} else {
			text = append(text, pieces[random.IntN(len(pieces))]...)
		}
	}
	return string(text)
}

// randomLine fills the fields by reflection, so that a new field is tested too.
func randomLine(t *testing.T, random *rand.Rand) *line {
	number := func() int64 { return int64(random.Uint64()) >> random.IntN(64) }
	l := &line{}
	for field, value := range reflect.ValueOf(l).Elem().Fields() {
		if random.IntN(4) == 0 {
			continue
		}
		switch p := value.Addr().Interface().(type) {
		case *string:
			*p = randomText(random)
		case *[]string:
			*p = make([]string, random.IntN(4))
			for i := range *p {
				(*p)[i] = randomText(random)
			}
		case *time.Time:
			*p = time.Unix(0, number()).UTC()
		case *uint64:
			*p = uint64(number())
		case *int:
			*p = int(number())
		case **int:
			*p = new(int(number()))
		case *float64:
			*p = float64(number()) / 1e6
		default:
			t.Fatalf("no random value for the field %s", field.Name)
		}
	}
	return l
}

func TestJSONEqualsStandardEncoder(t *testing.T) {
	random := rand.New(rand.NewPCG(testenv.Seed(t), 1))
	for range testenv.Size(5_000, 100_000) {
		l := randomLine(t, random)
		const earlier = "an earlier line\n"
		want := bytes.NewBufferString(earlier)
		encoder := json.NewEncoder(want)
		encoder.SetEscapeHTML(false)
		if err := encoder.Encode(l); err != nil {
			t.Fatal(err)
		}
		if got := l.appendJSON([]byte(earlier)); !bytes.Equal(got, want.Bytes()) {
			t.Fatalf("got  %q\nwant %q", got, want)
		}
	}
}
