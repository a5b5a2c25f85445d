package server_test

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/server"
)

func TestKeysDigest(t *testing.T) {
	write := func(content []byte) string {
		path := filepath.Join(t.TempDir(), "file")
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	hash := fmt.Sprintf("%x", sha256.Sum256([]byte("a")))
	hashes := strings.NewReplacer("$A", "sha256:"+hash, "$UPPER", "sha256:"+strings.ToUpper(hash), "$B", "sha256:"+strings.Repeat("0", 64))
	digest := func(lines string, issuer *server.OIDCConfig, preshared ...string) []byte {
		c := server.AuthConfig{OIDC: issuer}
		if lines != "" {
			c.KeyFile = write([]byte(hashes.Replace(lines)))
		}
		for _, text := range preshared {
			k, err := server.PlainKey(text)
			if err != nil {
				t.Fatal(err)
			}
			c.Keys = append(c.Keys, k)
		}
		auth, err := server.NewAuth(c)
		if err != nil {
			t.Fatal(err)
		}
		return server.KeysDigest(auth, nil)
	}
	file := func(lines string) []byte { return digest(lines, nil) }
	issuer := func(audience string, role server.Role) *server.OIDCConfig {
		return &server.OIDCConfig{Issuer: "https://issuer.invalid", Audience: audience, Roles: map[string]server.Role{"ops": role}}
	}
	one, key := newAuthority(t).issue(t, "one")
	two, _ := newAuthority(t).issue(t, "two")
	trusted := func(certificates ...[]byte) []byte {
		api, err := server.LoadTLS(server.TLSConfig{Cert: write(one), Key: write(key), ClientCA: write(slices.Concat(certificates...))})
		if err != nil {
			t.Fatal(err)
		}
		auth, err := server.NewAuth(server.AuthConfig{Certificates: true})
		if err != nil {
			t.Fatal(err)
		}
		return server.KeysDigest(auth, api)
	}

	// The digests of a row are equal, and differ from those of every other row.
	rows := [][][]byte{
		{server.KeysDigest(nil, nil)},
		{file("a read $A\nb read $B"), file("# note\r\nb  read\t$B\r\n\r\na read $UPPER\r\n")},
		{file("a read $A"), file("a admin $A\na read $A")},
		{file("a admin $A"), file("a read $A\na admin $A")},
		{file("a read $B")},
		{file("b read $A")},
		{file("a read $A types=doc,user rate=5"), file("a read $A rate=5 types=user,doc")},
		{file("a read $A types=doc,user")},
		{file("a read $A types=doc,user writes=doc")},
		{file("a read $A documents=doc/")},
		{file("a read $A stores=01ARZ3NDEKTSV4RRFFQ69G5FAV")},
		{file("a read $A until=2090-01-01"), file("a read $A until=2090-01-02T01:00:00+01:00")},
		{digest("", nil, "x", "y"), digest("", nil, "y", "admin=x")},
		{digest("", nil, "x"), digest("", nil, "read=x", "x")},
		{digest("", nil, "read=x")},
		{digest("a read $A", nil, "x")},
		{digest("", nil, "a"), digest("a read $A", nil, "a")},
		{digest("", issuer("pemba", server.RoleRead))},
		{digest("", issuer("pemba", server.RoleAdmin))},
		{digest("", issuer("other", server.RoleRead))},
		{digest("a read oidc:ana", issuer("pemba", server.RoleRead))},
		{digest("a read oidc:ana", issuer("pemba", server.RoleAdmin))},
		{digest("a read oidc:bo", issuer("pemba", server.RoleRead))},
		{trusted(one)},
		{trusted(one, two), trusted(two, []byte("# note\n"), one)},
	}
	for i, row := range rows {
		for j, other := range rows {
			for _, d := range other {
				if equal := bytes.Equal(row[0], d); equal != (i == j) {
					t.Errorf("rows %d and %d: equal is %v", i, j, equal)
				}
			}
		}
	}
}
