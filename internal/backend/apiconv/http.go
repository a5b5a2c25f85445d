package apiconv

import (
	"encoding/json"
	"net/http"
	"strconv"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/status"
)

// WriteJSON answers with a value as JSON.
func WriteJSON(w http.ResponseWriter, code int, v any) {
	text, err := json.Marshal(v)
	if err != nil {
		code = http.StatusInternalServerError
		text = []byte(`"the response cannot be encoded as JSON"`)
	}
	WriteText(w, code, text)
}

func WriteText(w http.ResponseWriter, code int, text []byte) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	// An error means that the client is gone.
	_, _ = w.Write(append(text, '\n'))
}

// SetRetryAfter sets the header Retry-After from the RetryInfo of an error, in
// whole seconds.
func SetRetryAfter(h http.Header, err error) {
	for _, detail := range status.Convert(err).Details() {
		if d, ok := detail.(*errdetails.RetryInfo); ok {
			wait := d.RetryDelay.AsDuration()
			h.Set("Retry-After", strconv.FormatInt(int64((wait+time.Second-1)/time.Second), 10))
		}
	}
}
