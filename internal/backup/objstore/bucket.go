package objstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"
)

// bucket is a Store on an S3-compatible server.
type bucket struct {
	client       *minio.Core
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
	if err != nil || (endpoint.Scheme != "http" && endpoint.Scheme != "https") || endpoint.User != nil || strings.Trim(endpoint.Path, "/") != "" {
		return nil, errors.New("the endpoint must be https://HOST[:PORT] or http://HOST[:PORT]")
	}
	creds, err := credentialsFrom(options.Get("credentials"))
	if err != nil {
		return nil, err
	}
	client, err := minio.NewCore(endpoint.Host, &minio.Options{
		Creds: creds, Secure: endpoint.Scheme == "https", MaxRetries: 1, // bucket.retry repeats requests
		Region: cmp.Or(options.Get("region"), os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION")),
	})
	if err != nil {
		return nil, err
	}
	return &bucket{client, u.Host, strings.Trim(u.Path, "/")}, nil
}

// credentialsFrom has no fallback to a metadata service: the operator must ask for that.
func credentialsFrom(source string) (*credentials.Credentials, error) {
	id := os.Getenv("AWS_ACCESS_KEY_ID")
	secret := os.Getenv("AWS_SECRET_ACCESS_KEY")
	file := os.Getenv("AWS_SHARED_CREDENTIALS_FILE")
	switch {
	case source == "role":
		return credentials.NewIAM(""), nil
	case source != "":
		return nil, errors.New("the credentials option must be role")
	case id != "" && secret != "":
		return credentials.NewStaticV4(strings.TrimSpace(id), strings.TrimSpace(secret), strings.TrimSpace(os.Getenv("AWS_SESSION_TOKEN"))), nil
	case file != "":
		return credentials.New(credentialsFile{&credentials.FileAWSCredentials{Filename: file}}), nil
	}
	return nil, errors.New("no credentials for S3: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_SHARED_CREDENTIALS_FILE, or add ?credentials=role to use the role of the pod or machine")
}

// credentialsFile hides a malformed line, which the parser quotes although it may hold the key.
type credentialsFile struct {
	*credentials.FileAWSCredentials
}

func (f credentialsFile) RetrieveWithCredContext(c *credentials.CredContext) (credentials.Value, error) {
	value, err := f.FileAWSCredentials.RetrieveWithCredContext(c)
	if err != nil && strings.HasPrefix(err.Error(), "key-value delimiter not found") {
		err = fmt.Errorf("%s has a line that is neither [PROFILE] nor NAME = VALUE", f.Filename)
	}
	return value, err
}

func (b *bucket) List(ctx context.Context, dir, after string) (all []Entry, err error) {
	key := path.Join(b.prefix, dir)
	options := minio.ListObjectsOptions{Prefix: strings.TrimPrefix(key+"/", "/")}
	if after != "" {
		options.StartAfter = options.Prefix + after
	}
	err = b.retry(ctx, key, stallTime, func(ctx context.Context, progress func()) error {
		for o := range b.client.ListObjectsIter(ctx, b.name, options) {
			if o.Err != nil {
				return o.Err
			}
			progress()
			all = append(all, Entry{path.Base(o.Key), o.Size})
			options.StartAfter = max(options.StartAfter, o.Key) // for the next attempt; pages arrive whole
		}
		return ctx.Err() // a cancelled listing ends without an error
	})
	if err != nil {
		return nil, err
	}
	slices.SortFunc(all, func(a, b Entry) int { return cmp.Compare(a.Name, b.Name) })
	return slices.Compact(all), nil // a resumed listing can repeat a directory
}

func (b *bucket) Remove(ctx context.Context, name string) error {
	key := path.Join(b.prefix, name)
	return unlessMissing(b.retry(ctx, key, stallTime, func(ctx context.Context, _ func()) error {
		return b.client.RemoveObject(ctx, b.name, key, minio.RemoveObjectOptions{})
	}))
}
