package objstore

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"path"

	"github.com/minio/minio-go/v7"
)

// Up to smallObject bytes are read in one attempt, so such an object may be replaced at any time.
const smallObject = 4 << 10

// download resumes at its offset after a transport error.
type download struct {
	bucket       *bucket
	ctx          context.Context
	key, etag    string
	offset, size int64

	body   io.ReadCloser // nil between connections
	cancel context.CancelFunc
	err    error // final
}

func (b *bucket) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	d := &download{bucket: b, ctx: ctx, key: path.Join(b.prefix, name)}
	var result io.ReadCloser = d
	err := d.withBody(func() error {
		if d.size < 0 || d.size > smallObject {
			return nil
		}
		defer d.disconnect()
		data, err := io.ReadAll(d.body)
		if err == nil {
			result = io.NopCloser(bytes.NewReader(data))
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return result, nil
}

// withBody calls read until it succeeds, and reconnects after each failure. The connection
// outlives a successful attempt, so the caller may take its time between reads.
func (d *download) withBody(read func() error) error {
	return d.bucket.retry(d.ctx, d.key, stallTime, func(ctx context.Context, progress func()) (err error) {
		var connection context.Context
		if d.body == nil {
			connection, d.cancel = context.WithCancel(d.ctx)
		}
		defer context.AfterFunc(ctx, d.cancel)()
		if d.body == nil {
			err = d.connect(connection, progress)
		}
		if err == nil {
			err = read()
		}
		if err != nil {
			d.disconnect()
		}
		return err
	})
}

func (d *download) connect(ctx context.Context, progress func()) error {
	var options minio.GetObjectOptions
	if d.offset > 0 {
		options.Set("Range", fmt.Sprintf("bytes=%d-", d.offset))
	}
	body, info, header, err := d.bucket.client.GetObject(ctx, d.bucket.name, d.key, options)
	if err != nil {
		return err
	}
	d.body = body
	switch {
	case d.offset == 0:
		d.etag = info.ETag
		d.size = info.Size
	case info.ETag != d.etag:
		err = errReplaced
	case header.Get("Content-Range") == "": // a proxy ignored the range
		_, err = io.CopyN(io.Discard, progressReader{body, progress}, d.offset)
	}
	return err
}

func (d *download) Read(p []byte) (n int, err error) {
	if d.err != nil {
		return 0, d.err
	}
	err = d.withBody(func() (err error) {
		n, err = d.body.Read(p)
		d.offset += int64(n)
		switch {
		case d.offset == d.size, err == io.EOF && d.size < 0:
			d.err = io.EOF
		case n == 0:
			return err
		case err != nil:
			d.disconnect()
		}
		return nil
	})
	if err != nil {
		d.err = err
	}
	return n, d.err
}

func (d *download) disconnect() {
	if d.body != nil {
		_ = d.body.Close() // it was only read
	}
	d.body = nil
	d.cancel()
}

func (d *download) Close() error {
	d.disconnect()
	return nil
}
