package replica

import (
	"encoding/base64"
	"errors"
	"math"
	"testing"

	"pgregory.net/rapid"

	"github.com/pemba-authz/pemba/internal/replica/internal/timeline"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv"
)

func TestTokenRoundTrip(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		h := timeline.Timeline{Cluster: rapid.Uint64Min(1).Draw(rt, "cluster"), Epoch: rapid.Uint64Min(1).Draw(rt, "epoch")}
		rev := store.Revision(rapid.Uint64Min(1).Draw(rt, "revision"))
		token := encodeToken(h, rev)
		if len(token) >= 64 {
			rt.Errorf("%s has %d characters", token, len(token))
		}
		for _, c := range token {
			if c <= ' ' || c > '~' {
				rt.Errorf("%s has %q", token, c)
			}
		}
		if got, err := parseToken(h, token); got != rev || err != nil {
			rt.Errorf("parse(%s) = %d, %v; want %d", token, got, err, rev)
		}
	})
}

func TestTokenFaults(t *testing.T) {
	h := timeline.Timeline{Cluster: 7, Epoch: 2}
	good := encodeToken(h, 4711)
	raw, err := base64.RawURLEncoding.DecodeString(good)
	if err != nil {
		t.Fatal(err)
	}
	cases := map[string]TokenFault{
		"":                             TokenGarbage,
		"x":                            TokenGarbage,
		"GhUKEzE3MDAwMDAwMDAwMDAwMDA=": TokenGarbage, // cut short
		good[1:]:                       TokenGarbage,
		good + "A":                     TokenGarbage,
		good + "\n":                    TokenGarbage,
		encodeToken(h, 0):              TokenGarbage,
		encodeToken(timeline.Timeline{Cluster: 8, Epoch: 2}, 4711):                        TokenOtherCluster,
		encodeToken(timeline.Timeline{Cluster: 7, Epoch: 1}, 4711):                        TokenOtherTimeline,
		encodeToken(timeline.Timeline{Cluster: 7, Epoch: math.MaxUint64}, math.MaxUint64): TokenOtherTimeline,
	}
	for i := range raw { // no byte may be changed
		bent := append([]byte(nil), raw...)
		bent[i] ^= 0x10
		cases[base64.RawURLEncoding.EncodeToString(bent)] = TokenGarbage
	}
	for token, want := range cases {
		rev, err := parseToken(h, token)
		var fault *TokenError
		if rev != 0 || !errors.As(err, &fault) || fault.Fault != want || fault.Error() == "" {
			t.Errorf("parse(%q) = %d, %v; want fault %d", token, rev, err, want)
		}
	}
}

func FuzzToken(tf *testing.F) {
	f := testenv.NewCorpus(tf)
	h := timeline.Timeline{Cluster: 7, Epoch: 2}
	f.Add(encodeToken(h, 1))
	f.Add("")
	f.Fuzz(func(t *testing.T, token string) {
		if rev, err := parseToken(h, token); err == nil && encodeToken(h, rev) != token {
			t.Errorf("%q is read as the token of revision %d, which is %q", token, rev, encodeToken(h, rev))
		}
	})
}
