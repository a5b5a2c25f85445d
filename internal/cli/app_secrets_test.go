package cli

import (
	"errors"
	"testing"

	"github.com/spf13/cobra"
)

func TestRedact(t *testing.T) {
	for value, want := range map[string]string{
		"https://ana:a@b/c@host/path":                    "https://(secret)@host/path",
		"https://token@host":                             "https://(secret)@host",
		"ana:word@host:587":                              "(secret)@host:587",
		"https://host?api_key=a&region=b":                "https://host?api_key=(secret)&region=b",
		"pemba_0123456789012345678901234567890123456789": Hidden,
	} {
		if got := Redact(value); got != want {
			t.Errorf("%s: %q, want %q", value, got, want)
		}
	}
	for _, value := range []string{
		"doc:plan#viewer@user:1", "user:ana@example.com", "doc:https://host:80/a#viewer@user:ana", "reset_password=edit",
		"s3://bucket/a@b?endpoint=http://host:9000&credentials=role", "/etc/pemba/tls.key",
	} {
		if got := Redact(value); got != value {
			t.Errorf("%s has no secret, but became %q", value, got)
		}
	}
}

func TestRelationshipIsNoAddress(t *testing.T) {
	args := []string{"doc:plan@user:42"}
	for use, want := range map[string]string{"create RELATIONSHIP": args[0], "login ENDPOINT": "(secret)@user:42"} {
		c := &cobra.Command{Use: use}
		if err := c.ParseFlags(args); err != nil {
			t.Fatal(err)
		}
		if got := WithoutSecrets(errors.New(args[0]), c, args).Error(); got != want {
			t.Errorf("%s: %q, want %q", use, got, want)
		}
	}
}
