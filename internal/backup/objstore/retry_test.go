package objstore

import (
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

// scripted returns a bucket whose requests must be answered by exactly these handlers, in order.
// minio takes it for Google Cloud Storage, but every connection goes to a loopback server.
func scripted(t *testing.T, steps ...http.HandlerFunc) Store {
	var requests atomic.Int64
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if n := int(requests.Add(1)); n <= len(steps) {
			steps[n-1](w, r)
		} else {
			w.WriteHeader(http.StatusForbidden)
		}
	}))
	t.Cleanup(func() {
		if server.Close(); int(requests.Load()) != len(steps) {
			t.Errorf("%d requests, want %d", requests.Load(), len(steps))
		}
	})
	transport := server.Client().Transport.(*http.Transport)
	transport.TLSClientConfig.ServerName = "127.0.0.1"
	transport.DialContext = func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, server.Listener.Addr().String())
	}
	client, err := minio.NewCore("storage.googleapis.com", &minio.Options{
		Creds: credentials.NewStaticV4("id", "secret", ""), Secure: true, Region: "auto", MaxRetries: 1, Transport: transport,
	})
	must(t, err)
	return &bucket{client: client, name: "backups"}
}

func reply(status int, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
	}
}

// hang never responds. Returning would send a 200, which a client may read while it closes the connection.
func hang(w http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body)
	<-r.Context().Done()
	cut(w, r)
}

func cut(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }

func serve(content string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("ETag", fmt.Sprintf(`"%x"`, md5.Sum([]byte(content))))
		http.ServeContent(w, r, "", time.Now(), strings.NewReader(content))
	}
}

// half sends half of a response before the fault.
func half(whole, fault http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		recorded := httptest.NewRecorder()
		whole(recorded, r)
		maps.Copy(w.Header(), recorded.Header())
		w.WriteHeader(recorded.Code)
		_, _ = w.Write(recorded.Body.Next(recorded.Body.Len() / 2))
		w.(http.Flusher).Flush()
		fault(w, r)
	}
}

func TestDownloadResumes(t *testing.T) {
	t.Parallel()
	content := strings.Repeat("0123456789a", 1001)
	whole := serve(content)
	ranged := func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Range") == "" {
			t.Error("the download starts again")
		}
		whole(w, r)
	}
	unranged := func(w http.ResponseWriter, r *http.Request) {
		r.Header.Del("Range")
		whole(w, r)
	}
	for name, c := range map[string]struct {
		steps []http.HandlerFunc
		want  string
		err   error
	}{
		"cut":            {[]http.HandlerFunc{half(whole, cut), reply(503, ""), half(ranged, cut), ranged}, content, nil},
		"stalled":        {[]http.HandlerFunc{half(whole, hang), ranged}, content, nil},
		"range ignored":  {[]http.HandlerFunc{half(whole, cut), unranged}, content, nil},
		"replaced":       {[]http.HandlerFunc{half(whole, cut), serve("x" + content)}, content[:len(content)/2], errReplaced},
		"small replaced": {[]http.HandlerFunc{half(serve("old"), cut), serve("new")}, "new", nil},
	} {
		t.Run(name, func(t *testing.T) {
			r, err := scripted(t, c.steps...).Get(t.Context(), "a")
			must(t, err)
			if got, err := io.ReadAll(r); !errors.Is(err, c.err) || string(got) != c.want {
				t.Errorf("read %d bytes, want %d: %v", len(got), len(c.want), err)
			}
			must(t, r.Close())
		})
	}
}

func TestUploadsHaveKnownSizes(t *testing.T) {
	t.Parallel()
	accept := func(part string, size int64) http.HandlerFunc {
		return func(_ http.ResponseWriter, r *http.Request) {
			sum := md5.New()
			_, err := io.Copy(sum, r.Body)
			if err != nil || r.ContentLength != size || r.FormValue("partNumber") != part || r.Header.Get("Content-MD5") != base64.StdEncoding.EncodeToString(sum.Sum(nil)) {
				t.Errorf("%s has %v, want part %q with %d bytes and their checksum: %v", r.URL, r.Header, part, size, err)
			}
		}
	}
	large := strings.Repeat("x", partSize+1)
	begin := reply(200, "<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>")
	must(t, scripted(t, hang, accept("", 3)).Put(t.Context(), "a", strings.NewReader("abc")))
	must(t, scripted(t, begin, accept("1", partSize), reply(500, ""), accept("2", 1),
		cut, reply(404, "<Error><Code>NoSuchUpload</Code></Error>"), serve(large), // the completion's response is lost
	).Put(t.Context(), "a", strings.NewReader(large)))
	if err := scripted(t, begin, reply(403, ""), reply(204, "")).Put(t.Context(), "a", strings.NewReader(large)); errorCode(err) != minio.AccessDenied {
		t.Errorf("a refused part: %v", err)
	}
}

func TestListingResumes(t *testing.T) {
	first := reply(200, "<ListBucketResult><Contents><Key>a</Key></Contents><IsTruncated>true</IsTruncated><NextContinuationToken>1</NextContinuationToken></ListBucketResult>")
	second := func(w http.ResponseWriter, r *http.Request) {
		reply(200, "<ListBucketResult><Contents><Key>after-"+r.FormValue("start-after")+"</Key></Contents></ListBucketResult>")(w, r)
	}
	if got, err := scripted(t, first, half(second, cut), second).List(t.Context(), "", ""); err != nil || fmt.Sprint(got) != "[{a 0} {after-a 0}]" {
		t.Errorf("%v, %v", got, err)
	}
}

func TestRetryEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		attempts := func(ctx context.Context) (n int) {
			err := new(bucket).retry(ctx, "a", stallTime, func(context.Context, func()) error { n++; return io.ErrUnexpectedEOF })
			if !errors.Is(err, io.ErrUnexpectedEOF) {
				t.Errorf("want the last error: %v", err)
			}
			return n
		}
		if usual, patient := attempts(t.Context()), attempts(Patient(t.Context())); usual < minAttempts || patient <= usual {
			t.Errorf("%d attempts, and %d with patience", usual, patient)
		}
	})
}
