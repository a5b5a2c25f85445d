package replica

import (
	"unique"

	"github.com/pemba-authz/pemba/internal/store"
)

const (
	// maxRefusalDetails is the size of the largest encoded refusal that is stored, in bytes.
	maxRefusalDetails = 1 << 10
	// maxStoredRecords limits the stored Outcome.Records. No response has more than the first.
	maxStoredRecords = 8
)

// storedResult is the result of a command, kept for retries. It is encoded, so that it has a known
// size and keeps no part of the request alive.
//
// A refusal has a summary, which determines its code and reason, and optional details. Members may
// word details differently, so no decision of the state machine may depend on them or their size.
type storedResult struct {
	summary unique.Handle[string] // see summarizeRefusal; zero if the command succeeded
	encoded string                // the outcome, or the details of the refusal
}

func storeResult(outcome store.Outcome, refusal error) storedResult {
	if refusal == nil {
		outcome.Records = outcome.Records[:min(len(outcome.Records), maxStoredRecords)]
		e := newEncoder(make([]byte, 0, 64))
		e.outcome(&outcome)
		return storedResult{encoded: string(e.Buf)}
	}
	r := storedResult{summary: unique.Make(summarizeRefusal(refusal))}
	details, err := encodeRefusal(withoutContext(refusal))
	if err == nil && len(details) <= maxRefusalDetails {
		r.encoded = string(details)
	}
	return r
}

func (r *storedResult) refused() bool { return r.summary != unique.Handle[string]{} }

// detailBytes returns the number of bytes that dropDetails frees.
func (r *storedResult) detailBytes() int {
	if r.refused() {
		return len(r.encoded)
	}
	return 0
}

func (r *storedResult) dropDetails() {
	if r.refused() {
		r.encoded = ""
	}
}

// outcome must not be called for a refusal.
func (r *storedResult) outcome() store.Outcome { return newDecoder([]byte(r.encoded)).outcome() }

// encodedRefusal returns the input for decodeRefusal.
func (r *storedResult) encodedRefusal() string {
	if r.encoded != "" {
		return r.encoded
	}
	return refusalFromSummary(r.summary.Value())
}

// replay returns the result for a retry.
func (r *storedResult) replay(repeated bool) *applied {
	if !r.refused() {
		return &applied{outcome: r.outcome(), repeated: repeated}
	}
	refusal, err := decodeRefusal([]byte(r.encodedRefusal()))
	if err != nil { // the command remains refused, so there is no need to stop the machine
		refusal = err
	}
	return &applied{refusal: refusal, repeated: repeated}
}

// storedResult writes a result to a snapshot. Before formatAging, the encoding is that of result.
func (e *encoder) storedResult(r *storedResult, format byte) {
	e.Bool(r.refused())
	switch {
	case !r.refused():
		e.Buf = append(e.Buf, r.encoded...)
	case format < formatAging:
		e.String(r.encodedRefusal())
	default:
		e.String(r.summary.Value())
		e.String(r.encoded)
	}
}

func (d *decoder) storedResult(format byte) storedResult {
	if format < formatAging {
		return storeResult(d.result())
	}
	if refused := d.Bool(); !refused {
		return storeResult(d.outcome(), nil)
	}
	return storedResult{summary: unique.Make(d.String()), encoded: d.String()}
}
