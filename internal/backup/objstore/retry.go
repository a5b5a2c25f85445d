package objstore

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"net/http"
	"path"
	"slices"
	"time"

	"github.com/minio/minio-go/v7"
)

const (
	// stallTime ends a first attempt that makes no progress. It is short, because a hung upload
	// delays all later segments, and it doubles for each of the minAttempts.
	stallTime   = 2 * time.Second
	minAttempts = 4

	retryTime        = 3 * time.Second
	patientRetryTime = 20 * time.Second
	firstPause       = 100 * time.Millisecond
	maxPause         = 2 * time.Second
)

var (
	errStalled  = errors.New("the server does not respond")
	errReplaced = errors.New("the object was replaced during the download")
)

type patientKey struct{}

// Patient returns a context whose requests are retried for longer, for work that is expensive
// to start again.
func Patient(ctx context.Context) context.Context {
	return context.WithValue(ctx, patientKey{}, true)
}

// request is one attempt. Its context is cancelled unless it keeps calling progress.
type request func(ctx context.Context, progress func()) error

// retry repeats a request after transient errors, and adds the object to the last error.
func (b *bucket) retry(ctx context.Context, key string, stall time.Duration, do request) error {
	deadline := time.Now().Add(retryTime)
	if ctx.Value(patientKey{}) != nil {
		deadline = time.Now().Add(patientRetryTime)
	}
	for n, pause := 1, firstPause; ; n, pause = n+1, min(2*pause, maxPause) {
		err := attempt(ctx, stall<<(min(n, minAttempts)-1), do)
		switch {
		case err == nil:
			return nil
		case errorCode(err) == minio.NoSuchKey:
			err = fs.ErrNotExist
		case !transient(err, n):
		case n >= minAttempts && time.Now().After(deadline):
			err = fmt.Errorf("%w (after %d attempts)", err, n)
		default:
			select {
			case <-time.After(pause/2 + rand.N(pause/2)):
				continue
			case <-ctx.Done():
				err = ctx.Err()
			}
		}
		return fmt.Errorf("s3://%s: %w", path.Join(b.name, key), err)
	}
}

func attempt(ctx context.Context, stall time.Duration, do request) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	timer := time.AfterFunc(stall, func() { cancel(errStalled) })
	defer timer.Stop()
	if err := do(ctx, func() { timer.Reset(stall) }); err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	return nil
}

func errorCode(err error) string {
	response, _ := errors.AsType[minio.ErrorResponse](err)
	return response.Code
}

// transient reports whether the error of the nth attempt may pass.
func transient(err error, n int) bool {
	r, answered := errors.AsType[minio.ErrorResponse](err)
	if !answered {
		_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
		return !untrusted && !errors.Is(err, http.ErrSchemeMismatch) && !errors.Is(err, errReplaced)
	}
	return (r.StatusCode >= 499 && r.StatusCode != http.StatusNotImplemented) || // 499 is nginx's
		r.StatusCode == http.StatusRequestTimeout || r.StatusCode == http.StatusTooManyRequests ||
		slices.Contains([]string{"BadDigest", "ExpiredToken", "IncompleteBody", "InternalError", "OperationAborted", "RequestTimeout", "SlowDown", "Throttling"}, r.Code) ||
		(r.Region != "" && n == 1) // the client may have just learned the bucket's region
}

// progressReader counts each read as progress.
type progressReader struct {
	io.Reader
	progress func()
}

func (r progressReader) Read(p []byte) (int, error) {
	r.progress()
	return r.Reader.Read(p)
}
