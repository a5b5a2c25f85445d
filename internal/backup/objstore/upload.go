package objstore

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/base64"
	"io"
	"path"
	"time"

	"github.com/minio/minio-go/v7"
)

const (
	partSize = 16 << 20 // S3 allows 10,000 parts for an object

	socketBuffer = 4 << 20 // this much of an upload can be under way without visible progress
	completeTime = 30 * time.Second
)

// Put sends only requests of known size, which can be repeated. minio's Client.PutObject cannot
// do that for Google Cloud Storage, where it never splits a stream.
func (b *bucket) Put(ctx context.Context, name string, content io.Reader) error {
	key := path.Join(b.prefix, name)
	data, err := readPart(content)
	if err != nil {
		return err
	}
	if len(data) == partSize {
		return b.putMultipart(ctx, key, data, content)
	}
	return b.send(ctx, key, data, func(ctx context.Context, body io.Reader, sum string) error {
		_, err := b.client.PutObject(ctx, b.name, key, body, int64(len(data)), sum, "", minio.PutObjectOptions{})
		return err
	})
}

// readPart reuses no buffer, because an abandoned request may still read from it.
func readPart(content io.Reader) ([]byte, error) {
	return io.ReadAll(io.LimitReader(content, partSize))
}

// send uploads data with its Content-MD5, which all servers check and object lock requires.
func (b *bucket) send(ctx context.Context, key string, data []byte, put func(ctx context.Context, body io.Reader, sum string) error) error {
	sum := md5.Sum(data)
	stall := stallTime + time.Duration(min(len(data), socketBuffer))*time.Microsecond
	return b.retry(ctx, key, stall, func(ctx context.Context, progress func()) error {
		return put(ctx, progressReader{bytes.NewReader(data), progress}, base64.StdEncoding.EncodeToString(sum[:]))
	})
}

func (b *bucket) putMultipart(ctx context.Context, key string, first []byte, rest io.Reader) error {
	var id string
	err := b.retry(ctx, key, stallTime, func(ctx context.Context, _ func()) (err error) {
		id, err = b.client.NewMultipartUpload(ctx, b.name, key, minio.PutObjectOptions{})
		return err
	})
	if err != nil {
		return err
	}
	if err = b.putParts(Patient(ctx), key, id, first, rest); err != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), stallTime)
		defer cancel()
		_ = b.client.AbortMultipartUpload(ctx, b.name, key, id) // otherwise a lifecycle rule does it
	}
	return err
}

func (b *bucket) putParts(ctx context.Context, key, id string, data []byte, rest io.Reader) error {
	var parts []minio.CompletePart
	var size int64
	for len(data) > 0 {
		var part minio.ObjectPart
		err := b.send(ctx, key, data, func(ctx context.Context, body io.Reader, sum string) (err error) {
			part, err = b.client.PutObjectPart(ctx, b.name, key, id, len(parts)+1, body, int64(len(data)), minio.PutObjectPartOptions{Md5Base64: sum})
			return err
		})
		if err == nil {
			data, err = readPart(rest)
		}
		if err != nil {
			return err
		}
		parts = append(parts, minio.CompletePart{PartNumber: part.PartNumber, ETag: part.ETag})
		size += part.Size
	}
	return b.retry(ctx, key, completeTime, func(ctx context.Context, _ func()) error {
		_, err := b.client.CompleteMultipartUpload(ctx, b.name, key, id, parts, minio.PutObjectOptions{})
		if errorCode(err) == minio.NoSuchUpload { // the response to an earlier attempt may have been lost
			if info, err := b.client.StatObject(ctx, b.name, key, minio.StatObjectOptions{}); err == nil && info.Size == size {
				return nil
			}
		}
		return err
	})
}
