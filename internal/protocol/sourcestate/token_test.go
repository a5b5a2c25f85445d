package sourcestate

import (
	"testing"
	"time"
)

func TestPositionReached(t *testing.T) {
	snapshot, err := ParseSnapshot("10:20:17,10,14")
	if err != nil {
		t.Fatal(err)
	}
	p := Position{Snapshot: snapshot, Start: time.UnixMicro(1000), Time: time.UnixMicro(5000)}
	for _, c := range []struct {
		name, token string
		want        bool
	}{
		{"below xmin", "pg.app.1000.2000.9", true},
		{"between running transactions", "pg.app.1000.2000.15", true},
		{"ended, and the clock was set back", "pg.app.1000.9000.19", true},
		{"oldest running", "pg.app.1000.2000.10", false},
		{"newest running", "pg.app.1000.2000.17", false},
		{"at xmax", "pg.app.1000.2000.20", false},
		{"after a wraparound", "pg.app.1000.2000.4294967305", false},
		{"before a failover", "pg.app.500.900.99", true},
		{"prepared before a restart", "pg.app.500.900.14", false},
		{"committed before a restart", "pg.app.500.900.15", true},
		{"id reused after a failover", "pg.app.6000.7000.9", false},
		{"another server at the same time", "pg.app.500.5000.9", false},
	} {
		token, err := ParseToken(c.token)
		if got := p.Reached(token); err != nil || token.Source != "app" || got != c.want {
			t.Errorf("%s: %+v, reached %t, error %v", c.name, token, got, err)
		}
		if new(Position).Reached(token) {
			t.Errorf("%s: reached before the first round", c.name)
		}
	}
}

func TestTokenOfASecondPrimary(t *testing.T) {
	p := Position{Start: time.UnixMicro(1000), Since: time.UnixMicro(2000), Time: time.UnixMicro(5000)}
	for at, want := range map[int64]bool{1999: true, 2000: false, 4000: false} {
		if got := p.Reached(Token{Start: 500, Time: at}); got != want {
			t.Errorf("a token at %d: reached %t", at, got)
		}
	}
}

func TestMalformedTokens(t *testing.T) {
	for _, text := range []string{
		"", "pg.app.1.2", "pg.app.1.2.", "pg.app.1.2.3.4", "my.app.1.2.3", "pg..1.2.3", "pg.a/b.1.2.3",
		"pg.app.x.2.3", "pg.app.1.-2.3", "pg.app.1.9223372036854775808.3",
	} {
		if token, err := ParseToken(text); err == nil {
			t.Errorf("%q was accepted as %+v", text, token)
		}
	}
}
