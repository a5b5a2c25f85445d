package apiconv

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/iotest"
)

func TestReadAllReadsEveryPiece(t *testing.T) {
	const body = "0123456789"
	for _, deliver := range []func(io.Reader) io.Reader{iotest.OneByteReader, iotest.DataErrReader} {
		for _, declared := range []int64{-1, 4, 10} {
			for _, limit := range []int64{9, 10} {
				r := httptest.NewRequest(http.MethodPost, "/", deliver(strings.NewReader(body)))
				r.ContentLength = declared
				text, err := ReadAll(BoundBody(httptest.NewRecorder(), r, limit))
				if (err == nil) != (limit == 10) || (err == nil && string(text) != body) {
					t.Errorf("%d bytes declared, and %d allowed: %q, %v", declared, limit, text, err)
				}
			}
		}
	}
}
