// Package zedbackup reads the files that `zed backup create` writes.
//
// Such a file is an Avro container with a union of two records: first the schema, then one
// record for each relationship. It is read here without an Avro library, because the
// common one takes some truncated files for complete ones, and panics on a damaged length.
package zedbackup

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"strings"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"github.com/klauspost/compress/snappy"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/timestamppb"
)

// Magic is how a backup begins.
const Magic = "Obj\x01"

const (
	markerSize = 16       // of the random bytes that end the header and each block
	maxLength  = 64 << 20 // of a block
	fullBlock  = 100      // records, after which zed begins the next block

	// The fields of the records. Older versions of zed have no expiration.
	schemaFields       = "schema_text"
	relationshipFields = "object_type object_id relation subject_object_type subject_object_id subject_relation caveat_name caveat_context"
	expiringFields     = relationshipFields + " expiration"
)

// Reader reads one backup.
type Reader struct {
	Schema      string
	Expirations bool // the format of this file has room for expirations

	file, block decoder
	kinds       []string // the fields of each branch of the union
	compressed  bool
	marker      []byte
	records     int64 // in the block
	left        int64 // of those records
	read        int   // relationships so far
}

// NewReader reads the header and the schema.
func NewReader(in io.Reader) (*Reader, error) {
	r := &Reader{file: decoder{in: bufio.NewReader(in)}}
	if string(r.file.fixed(int64(len(Magic)))) != Magic {
		return nil, errors.New("it is not a zed backup")
	}
	meta := map[string]string{}
	for n := r.file.long(); n != 0; n = r.file.long() {
		if n < 0 { // the size in bytes follows
			n = -n
			_ = r.file.long()
		}
		for ; n > 0 && r.file.err == nil; n-- {
			key := r.file.text()
			meta[key] = r.file.text()
		}
	}
	r.marker = r.file.fixed(markerSize)
	if r.file.err != nil {
		return nil, r.damaged(r.file.err)
	}
	if err := r.useFormat(meta["avro.schema"], meta["avro.codec"]); err != nil {
		return nil, err
	}
	kind, err := r.nextRecord()
	if err != nil {
		return nil, r.damaged(err)
	}
	r.Schema = r.block.text()
	if kind != schemaFields || r.block.err != nil {
		return nil, r.damaged(errors.New("it does not begin with a schema"))
	}
	return r, nil
}

// useFormat checks what the header says about the records. An unknown field is an error,
// because it may restrict access, as an expiration does.
func (r *Reader) useFormat(records, codec string) error {
	var union []struct{ Fields []struct{ Name string } }
	if json.Unmarshal([]byte(records), &union) != nil {
		return errors.New("it is an Avro file, but not a zed backup")
	}
	for _, record := range union {
		var names []string
		for _, f := range record.Fields {
			names = append(names, f.Name)
		}
		kind := strings.Join(names, " ")
		if kind != schemaFields && kind != relationshipFields && kind != expiringFields {
			return fmt.Errorf("its records have the fields %q, which this version of Pemba does not know; import from the running SpiceDB instead", kind)
		}
		r.kinds = append(r.kinds, kind)
		r.Expirations = r.Expirations || kind == expiringFields
	}
	r.compressed = codec == "snappy"
	if !r.compressed && codec != "null" && codec != "" {
		return fmt.Errorf("it is compressed with %q; zed uses snappy", codec)
	}
	return nil
}

// Next returns the next relationship, or io.EOF after the last.
func (r *Reader) Next() (*v1.Relationship, error) {
	for {
		kind, err := r.nextRecord()
		switch {
		case errors.Is(err, io.EOF):
			return nil, err
		case err != nil:
			return nil, r.damaged(err)
		case kind != schemaFields:
			return r.relationship(kind == expiringFields)
		case r.block.text() != r.Schema: // a backup that was resumed may repeat it
			return nil, r.damaged(errors.New("it has a second schema"))
		}
	}
}

// MayBeCut reports, after Next has returned io.EOF, whether the last block is full. The format has
// no end marker, so that is the only sign of a cut between two blocks. About one complete backup
// in 100 has it too.
func (r *Reader) MayBeCut() bool { return r.records == fullBlock }

func (r *Reader) relationship(expiring bool) (*v1.Relationship, error) {
	d := &r.block
	out := &v1.Relationship{
		Resource: &v1.ObjectReference{ObjectType: d.text(), ObjectId: d.text()},
		Relation: d.text(),
		Subject:  &v1.SubjectReference{Object: &v1.ObjectReference{ObjectType: d.text(), ObjectId: d.text()}, OptionalRelation: d.text()},
	}
	if name, values := d.text(), d.bytes(); name != "" {
		out.OptionalCaveat = &v1.ContextualizedCaveat{CaveatName: name, Context: &structpb.Struct{}}
		if err := proto.Unmarshal(values, out.OptionalCaveat.Context); err != nil {
			return nil, r.damaged(err)
		}
	}
	if expiring {
		if at := time.UnixMilli(d.long()); !at.IsZero() {
			out.OptionalExpiresAt = timestamppb.New(at)
		}
	}
	if d.err != nil {
		return nil, r.damaged(d.err)
	}
	r.read++
	return out, nil
}

// nextRecord returns the fields of the record that r.block has next.
func (r *Reader) nextRecord() (string, error) {
	for r.left == 0 {
		if err := r.nextBlock(); err != nil {
			return "", err
		}
	}
	r.left--
	branch := r.block.long()
	if branch < 0 || branch >= int64(len(r.kinds)) {
		return "", errors.New("a record is of an unknown kind")
	}
	return r.kinds[branch], r.block.err
}

func (r *Reader) nextBlock() (err error) {
	if r.block.in != nil {
		if _, err := r.block.in.Peek(1); err == nil { // the checksum does not cover the count
			return errors.New("a block has more records than it declares")
		}
	}
	if _, err := r.file.in.Peek(1); err != nil {
		return err
	}
	r.records = r.file.long()
	r.left = r.records
	data, marker := r.file.bytes(), r.file.fixed(markerSize)
	switch {
	case r.file.err != nil:
		return r.file.err
	case r.left < 0 || !bytes.Equal(marker, r.marker):
		return errors.New("a block does not end where it should")
	case r.compressed:
		data, err = decompress(data)
	}
	r.block.in = bufio.NewReader(bytes.NewReader(data))
	return err
}

func decompress(block []byte) ([]byte, error) {
	end := max(len(block)-crc32.Size, 0)
	if n, err := snappy.DecodedLen(block[:end]); err == nil && n <= maxLength {
		data, err := snappy.Decode(nil, block[:end])
		if err == nil && crc32.ChecksumIEEE(data) == binary.BigEndian.Uint32(block[end:]) {
			return data, nil
		}
	}
	return nil, errors.New("a block has a wrong checksum")
}

func (r *Reader) damaged(cause error) error {
	if errors.Is(cause, io.EOF) {
		cause = errCut
	}
	return fmt.Errorf("the backup is damaged after %d relationships: %w", r.read, cause)
}

var errCut = errors.New("it is truncated")

// decoder reads Avro's basic values. After an error it returns zero values.
type decoder struct {
	in  *bufio.Reader
	err error
}

// ok keeps an error, and reports whether there was none.
func (d *decoder) ok(err error) bool {
	d.err = err
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		d.err = errCut
	}
	return err == nil
}

func (d *decoder) long() int64 {
	if d.err == nil {
		if n, err := binary.ReadVarint(d.in); d.ok(err) {
			return n
		}
	}
	return 0
}

func (d *decoder) fixed(size int64) []byte {
	if size < 0 || size > maxLength {
		d.err = fmt.Errorf("a value claims to have %d bytes", size)
	}
	if d.err == nil {
		data := make([]byte, size)
		if _, err := io.ReadFull(d.in, data); d.ok(err) {
			return data
		}
	}
	return nil
}

func (d *decoder) bytes() []byte { return d.fixed(d.long()) }
func (d *decoder) text() string  { return string(d.bytes()) }
