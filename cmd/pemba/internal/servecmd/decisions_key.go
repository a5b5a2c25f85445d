package servecmd

import (
	"bytes"
	"io"
	"os"

	"github.com/pemba-authz/pemba/internal/format/textfile"
)

// readHashKey reads the file of --decision-log-key, which may be text or random bytes. The
// result for a file must never change, or new hashes would not match those in stored logs.
// That is why a zero among the first two bytes means UTF-16 here, and nowhere else.
func readHashKey(name string) ([]byte, error) {
	data, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	switch {
	case len(data) < 2:
	case data[0] != 0 && data[1] == 0:
		data = append([]byte("\xff\xfe"), data...)
	case data[0] == 0 && data[1] != 0:
		data = append([]byte("\xfe\xff"), data...)
	}
	key, err := io.ReadAll(textfile.NewUncheckedReader(bytes.NewReader(data)))
	return bytes.TrimSpace(key), err
}
