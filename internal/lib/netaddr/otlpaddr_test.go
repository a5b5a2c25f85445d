package netaddr

import (
	"strings"
	"testing"
)

func TestParse(t *testing.T) {
	for _, c := range []struct {
		endpoint string
		insecure bool
		want     Address
	}{
		{"collector:4317", false, Address{"collector:4317", false}},
		{"collector:4317", true, Address{"collector:4317", true}},
		{"http://collector:4317", false, Address{"collector:4317", true}},
		{"HTTP://collector/", true, Address{"collector:80", true}},
		{"https://[::1]:4317/", false, Address{"[::1]:4317", false}},
		{"https://collector", false, Address{"collector:443", false}},
		{"dns:///collector:4317", false, Address{"dns:///collector:4317", false}},
		{"unix:///run/otlp.sock", true, Address{"unix:///run/otlp.sock", true}},
	} {
		if got, err := ParseCollector(c.endpoint, c.insecure); err != nil || got != c.want {
			t.Errorf("%s: got %v, %v; want %v", c.endpoint, got, err, c.want)
		}
	}
	for _, endpoint := range []string{
		"https://secret:4317", "grpc://secret:4317", "http://", "http://c:secret", "http://secret:4318/v1/traces", "http://c?key=secret", "http://secret@c",
	} {
		if _, err := ParseCollector(endpoint, true); err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: got %v, want an error without the endpoint", endpoint, err)
		}
	}
}
