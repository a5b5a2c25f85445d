package archive

import (
	"bufio"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"time"

	"github.com/pemba-authz/pemba/internal/backup"
	"github.com/pemba-authz/pemba/internal/backup/objstore"
	"github.com/pemba-authz/pemba/internal/store"
)

const (
	format = 1

	fullDir    = "full"
	changesDir = "changes"
	membersDir = "members"

	nameFormat = "%020d-%020d-%d-%016x%016x-%s" // sorts by revision
)

// object is a full backup or a segment.
type object struct {
	store.Point                // of its last revision
	dir         string         // fullDir or changesDir
	from        store.Revision // of a segment: the revision before its first
	taken       time.Time      // of a full backup
	ending      string
	bytes       int64
}

// endingFor distinguishes keys, so that a new key leads to a new full backup.
func endingFor(key backup.Key) string {
	if key.Public == "" {
		return "plain.zst"
	}
	sum := sha256.Sum256([]byte(key.Public))
	return fmt.Sprintf("%x.zst.age", sum[:4])
}

// name returns the path below the directory of the timeline.
func (o object) name() string {
	second := int64(o.from)
	if o.dir == fullDir {
		second = o.taken.UnixMilli()
	}
	return o.dir + "/" + fmt.Sprintf(nameFormat, o.Revision, second, o.Millis, o.Hash[0], o.Hash[1], o.ending)
}

func parseObject(dir, name string) (object, bool) {
	o := object{dir: dir}
	second := int64(0)
	_, err := fmt.Sscanf(name, nameFormat, &o.Revision, &second, &o.Millis, &o.Hash[0], &o.Hash[1], &o.ending)
	if dir == fullDir {
		o.taken = time.UnixMilli(second)
	} else {
		o.from = store.Revision(second)
	}
	ext := path.Ext(name)
	return o, err == nil && o.name() == dir+"/"+name && (ext == ".zst" || ext == ".age")
}

// listObjects returns the objects that end after a revision, sorted by their last revision.
func listObjects(ctx context.Context, in objstore.Store, timeline, dir string, after store.Revision) (all []object, err error) {
	entries, err := in.List(ctx, path.Join(timeline, dir), fmt.Sprintf("%020d", after+1))
	for _, e := range entries {
		if o, ok := parseObject(dir, e.Name); ok {
			o.bytes = e.Bytes
			all = append(all, o)
		}
	}
	return all, err
}

// Header is the first line of an object.
type Header struct {
	Format  int       `json:"pembaArchive"`
	Name    string    `json:"name"`
	Written time.Time `json:"written"`
	Cluster string    `json:"cluster"`
	Epoch   uint64    `json:"epoch"`
	Token   string    `json:"token"` // of its last revision

	Retention backup.Retention `json:"retention,omitzero"` // of the member that wrote it
}

func pack(w io.Writer, key backup.Key, h Header, body func(io.Writer) error) error {
	return backup.Encoding{Compress: true}.Pack(w, key, func(w io.Writer) error {
		if err := json.NewEncoder(w).Encode(h); err != nil {
			return err
		}
		return body(w)
	})
}

func (o object) unpack(r io.Reader, key backup.Key) (h Header, body *bufio.Reader, err error) {
	if r, err = backup.Unpack(r, key); err != nil {
		if wrongKey(err) && slices.ContainsFunc(key.Private(), func(k backup.Key) bool { return o.ending == endingFor(k) }) {
			err = errors.New("its encryption header is damaged")
		}
		return h, nil, err
	}
	body = bufio.NewReader(r)
	line, err := body.ReadSlice('\n')
	switch {
	case err != nil:
		err = fmt.Errorf("reading its header: %w", err)
	case json.Unmarshal(line, &h) != nil:
		err = errors.New("its header is malformed")
	case h.Format != format:
		err = fmt.Errorf("it has format %d, but this version of pemba reads only format %d", h.Format, format)
	case h.Name != o.name():
		err = fmt.Errorf("it has the content of %q", h.Name)
	}
	return h, body, err
}

func readAll(ctx context.Context, in objstore.Store, name string) ([]byte, error) {
	r, err := in.Get(ctx, name)
	if err != nil {
		return nil, err
	}
	data, err := io.ReadAll(r)
	return data, errors.Join(err, r.Close())
}
