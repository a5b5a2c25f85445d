package objects

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"
)

const (
	// partSize is the memory of one upload. S3 allows 10,000 parts for an object.
	partSize = 16 << 20

	// A request fails after this long without progress. Progress of a large upload is seen
	// only once for each part.
	stallTime     = 20 * time.Second
	partStallTime = 5 * time.Minute
)

var errStalled = errors.New("the server does not respond")

// bucket is a Store on an S3-compatible server.
type bucket struct {
	client       *minio.Client
	name, prefix string
}

func openBucket(location string) (Store, error) {
	u, err := url.Parse(location)
	if err != nil || u.User != nil || u.Port() != "" || u.Fragment != "" || s3utils.CheckValidBucketName(u.Host) != nil {
		return nil, errors.New("expected s3://BUCKET/PREFIX; the server goes into ?endpoint=URL, and credentials into AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
	}
	options, err := url.ParseQuery(u.RawQuery)
	if err != nil {
		return nil, fmt.Errorf("invalid location options: %w", err)
	}
	for name, values := range options {
		if !slices.Contains([]string{"endpoint", "region", "credentials"}, name) || len(values) > 1 || values[0] == "" {
			return nil, fmt.Errorf("option %q: a location takes one value each for endpoint, region and credentials", name)
		}
	}
	endpoint, err := url.Parse(cmp.Or(options.Get("endpoint"), os.Getenv("AWS_ENDPOINT_URL_S3"), os.Getenv("AWS_ENDPOINT_URL"), "https://s3.amazonaws.com"))
	if err != nil || endpoint.Scheme != "http" && endpoint.Scheme != "https" || endpoint.User != nil || strings.Trim(endpoint.Path, "/") != "" {
		return nil, errors.New("the endpoint must be https://HOST[:PORT] or http://HOST[:PORT]")
	}
	creds, err := credentialsFrom(options.Get("credentials"))
	if err != nil {
		return nil, err
	}
	client, err := minio.New(endpoint.Host, &minio.Options{
		Creds: creds, Secure: endpoint.Scheme == "https", MaxRetries: 3,
		Region: cmp.Or(options.Get("region"), os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION")),
	})
	if err != nil {
		return nil, err
	}
	return &bucket{client, u.Host, strings.Trim(u.Path, "/")}, nil
}

// credentialsFrom has no fallback to a metadata service: the operator must ask for that.
func credentialsFrom(source string) (*credentials.Credentials, error) {
	id, secret, file := os.Getenv("AWS_ACCESS_KEY_ID"), os.Getenv("AWS_SECRET_ACCESS_KEY"), os.Getenv("AWS_SHARED_CREDENTIALS_FILE")
	switch {
	case source == "role":
		return credentials.NewIAM(""), nil
	case source != "":
		return nil, errors.New("the credentials option must be role")
	case id != "" && secret != "":
		return credentials.NewStaticV4(strings.TrimSpace(id), strings.TrimSpace(secret), strings.TrimSpace(os.Getenv("AWS_SESSION_TOKEN"))), nil
	case file != "":
		return credentials.NewFileAWSCredentials(file, ""), nil
	}
	return nil, errors.New("no credentials for S3: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_SHARED_CREDENTIALS_FILE, or add ?credentials=role to use the role of the pod or machine")
}

// request is cancelled when it makes no progress.
type request struct {
	ctx    context.Context
	cancel context.CancelCauseFunc
	timer  *time.Timer
	limit  time.Duration
	key    string
	url    string
	body   io.Reader
}

func (b *bucket) request(ctx context.Context, name string, limit time.Duration) *request {
	r := &request{limit: limit, key: path.Join(b.prefix, name)}
	r.url = "s3://" + path.Join(b.name, r.key)
	r.ctx, r.cancel = context.WithCancelCause(ctx)
	r.timer = time.AfterFunc(limit, func() { r.cancel(errStalled) })
	return r
}

// Read reads the body, which counts as progress.
func (r *request) Read(p []byte) (int, error) {
	r.timer.Reset(r.limit)
	return r.body.Read(p)
}

// end releases the request, and adds the object to its error.
func (r *request) end(err error) error {
	defer r.cancel(nil)
	if r.timer.Stop(); err == nil {
		return nil
	}
	if minio.ToErrorResponse(err).Code == "NoSuchKey" {
		err = fs.ErrNotExist
	}
	return fmt.Errorf("%s: %w", r.url, cmp.Or(context.Cause(r.ctx), err))
}

func (b *bucket) Put(ctx context.Context, name string, content io.Reader, size int64) error {
	limit := partStallTime
	if size >= 0 {
		limit = stallTime + time.Duration(float64(partStallTime)*float64(size)/partSize)
	}
	r := b.request(ctx, name, limit)
	if size < 0 {
		r.body, content = content, r
	}
	// All servers check Content-MD5, and buckets with object lock require a checksum.
	_, err := b.client.PutObject(r.ctx, b.name, r.key, content, size, minio.PutObjectOptions{PartSize: partSize, SendContentMd5: true})
	return r.end(err)
}

func (b *bucket) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	r := b.request(ctx, name, stallTime)
	body, _, _, err := minio.Core{Client: b.client}.GetObject(r.ctx, b.name, r.key, minio.GetObjectOptions{})
	if err != nil {
		return nil, r.end(err)
	}
	r.body = body
	return download{r, body}, nil
}

type download struct {
	request *request
	body    io.Closer
}

func (d download) Read(p []byte) (int, error) {
	defer d.request.timer.Stop() // the caller may take its time
	return d.request.Read(p)
}

func (d download) Close() error { return d.request.end(d.body.Close()) }

func (b *bucket) List(ctx context.Context, dir, after string) (all []Entry, err error) {
	r := b.request(ctx, dir, stallTime)
	options := minio.ListObjectsOptions{Prefix: strings.TrimPrefix(r.key+"/", "/")}
	if after != "" {
		options.StartAfter = options.Prefix + after
	}
	for o := range b.client.ListObjectsIter(r.ctx, b.name, options) {
		if o.Err != nil {
			return nil, r.end(o.Err)
		}
		r.timer.Reset(r.limit)
		all = append(all, Entry{path.Base(o.Key), o.Size})
	}
	slices.SortFunc(all, func(a, b Entry) int { return cmp.Compare(a.Name, b.Name) })
	return all, r.end(r.ctx.Err()) // a cancelled listing ends without an error
}

func (b *bucket) Remove(ctx context.Context, name string) error {
	r := b.request(ctx, name, stallTime)
	return unlessMissing(r.end(b.client.RemoveObject(r.ctx, b.name, r.key, minio.RemoveObjectOptions{})))
}
