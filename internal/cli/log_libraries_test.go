package cli

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestGRPCLinesHaveTheLogFormat(t *testing.T) {
	t.Setenv("GRPC_GO_LOG_SEVERITY_LEVEL", "warning")
	var out strings.Builder
	log := grpcLogger(NewLogger(&out, "debug", "json"))
	log.Info("not selected")
	log.Warning("slow: very")
	log.Errorf("Failed to send response chunk: %s", "broken pipe")
	log.Errorf("Marshal error: %s", "two\nlines")
	var got []string
	for text := range strings.Lines(out.String()) {
		var line struct{ Level, Text, Error string }
		if err := json.Unmarshal([]byte(text), &line); err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		got = append(got, line.Level+" "+line.Text+line.Error)
	}
	const want = "WARN slow: very|DEBUG Failed to send response chunk: broken pipe|ERROR Marshal error: two\nlines"
	if strings.Join(got, "|") != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
