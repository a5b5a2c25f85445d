package relationshipcmd

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/gofrs/flock"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/lib/durable"
)

const (
	// syncBytes and one more line is the most that is written without a sync.
	syncBytes = 1 << 20
	// tailBytes covers all that a crash can have damaged, and the whole line before it.
	tailBytes = 4 * syncBytes

	lineStart = `{"revision":"`
)

// changeFile is the file of watch --append. Its last line is the only record of the position, so
// a crash cannot leave the two in disagreement.
type changeFile struct {
	name string
	file *os.File
	lock *flock.Flock
	last changeLine // zero if there is none
}

// openChangeFile opens or creates a file for one process, and removes what a crash has torn.
func openChangeFile(name string) (*changeFile, error) {
	path, err := durable.FollowLinks(name)
	if err != nil {
		return nil, err
	}
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return nil, cli.Usagef("--append %s: it is not a regular file, so a watch could not resume from it", name)
	}
	f := &changeFile{name: name, lock: flock.New(path + ".lock")} // on Windows, a lock on the file itself would stop its readers
	locked, err := f.lock.TryLock()
	if err != nil {
		return nil, err
	}
	if !locked {
		return nil, &cli.CodedError{Code: cli.ExitUnavailable, Err: fmt.Errorf("another pemba watch appends to %s; stop it, or use another file", name)}
	}
	if f.file, err = os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o600); err != nil {
		return nil, errors.Join(err, f.lock.Unlock())
	}
	if err := cmp.Or(f.recover(), durable.SyncDir(filepath.Dir(path))); err != nil {
		return nil, errors.Join(err, f.close())
	}
	return f, nil
}

// recover reads the last whole line, and cuts off what follows it.
func (f *changeFile) recover() error {
	info, err := f.file.Stat()
	if err != nil {
		return err
	}
	offset := max(info.Size()-tailBytes, 0)
	tail := make([]byte, info.Size()-offset)
	if _, err := f.file.ReadAt(tail, offset); err != nil {
		return err
	}
	// After a power failure, any unsynced block can have zeros, even one before intact lines.
	intact, _, _ := bytes.Cut(tail, []byte{0})
	end := bytes.LastIndexByte(intact, '\n') + 1
	var ours bool
	if end > 0 {
		line := intact[bytes.LastIndexByte(intact[:end-1], '\n')+1 : end]
		ours = json.Unmarshal(line, &f.last) == nil && f.last.isPosition()
	} else { // the first line is torn
		start := bytes.TrimRight(tail[:min(len(tail), len(lineStart))], "\x00")
		ours = offset == 0 && bytes.HasPrefix([]byte(lineStart), start) && (len(start) > 0 || len(bytes.Trim(tail, "\x00")) == 0)
	}
	if !ours {
		return cli.Refusedf("%s does not end with a line of pemba watch --append; use a new file", f.name)
	}
	if end < len(tail) { // by name, because Windows cannot truncate a file that is open for appending
		if err := os.Truncate(f.file.Name(), offset+int64(end)); err != nil {
			return err
		}
	}
	return f.file.Sync() // a killed process may have left unsynced lines
}

// append writes lines durably. After an error, the file must be opened again.
func (f *changeFile) append(lines ...changeLine) error {
	var pending bytes.Buffer
	encoder := json.NewEncoder(&pending)
	encoder.SetEscapeHTML(false)
	for i, line := range lines {
		if err := encoder.Encode(line); err != nil {
			return err
		}
		if pending.Len() < syncBytes && i < len(lines)-1 {
			continue
		}
		if _, err := pending.WriteTo(f.file); err != nil {
			return err
		}
		if err := f.file.Sync(); err != nil {
			return err
		}
		f.last = line
	}
	return nil
}

func (f *changeFile) close() error { return errors.Join(f.file.Close(), f.lock.Unlock()) }
