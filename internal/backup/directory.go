package backup

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

const (
	stamp         = "20060102T150405.000Z"
	ending        = ".backup"
	suspectEnd    = ".suspect"
	unfinishedEnd = ".pemba-new"
)

// named matches the names from NewName, also with the endings that are added later.
var named = regexp.MustCompile(`^pemba-\d{8}T\d{6}\.\d{3}Z\.backup(\.suspect|\.pemba-new)?$`)

// NewName returns the path for a new backup, named after the time. If a backup with
// that name exists, even an unfinished or suspect one, it takes the next free
// millisecond, so that no backup replaces another. Two processes can still get the
// same name at the same moment; verification then fails.
func NewName(dir string, now time.Time) string {
	for ; ; now = now.Add(time.Millisecond) {
		name := filepath.Join(dir, "pemba-"+now.UTC().Format(stamp)+ending)
		if !taken(name) && !taken(name+suspectEnd) && !taken(name+unfinishedEnd) {
			return name
		}
	}
}

// taken reports whether a file exists. If that cannot be determined, it returns
// false: the error appears when the file is written.
func taken(name string) bool {
	_, err := os.Lstat(name)
	return err == nil
}

// Suspect renames a backup that failed verification, to mark it as suspect.
func Suspect(name string) error { return os.Rename(name, name+suspectEnd) }

// PruneThrough is Prune after the backup latest was written. Unless that is "", it neither counts
// nor removes backups with a later date: after a clock error, they would displace every new one.
func PruneThrough(dir string, keep int, latest string) (int, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return 0, err
	}
	var good, suspect, old []string
	for _, e := range entries {
		switch name := e.Name(); {
		case !named.MatchString(name), latest != "" && name > filepath.Base(latest):
		case strings.HasSuffix(name, ending):
			good = append(good, name)
		case strings.HasSuffix(name, suspectEnd):
			suspect = append(suspect, name)
		default:
			old = append(old, name)
		}
	}
	slices.Sort(good) // the names sort by time
	slices.Sort(suspect)
	old = append(old, good[:max(0, len(good)-keep)]...)
	old = append(old, suspect[:max(0, len(suspect)-1)]...)
	var faults []error
	for _, name := range old {
		faults = append(faults, os.Remove(filepath.Join(dir, name)))
	}
	return len(old), errors.Join(faults...)
}

// Entry is a backup in a directory.
type Entry struct {
	Name    string // of the file
	Bytes   int64
	Time    time.Time // from the first line of the backup; failing that, from its name or its file
	Head    Head      // without the schema
	Suspect bool
	Fault   string // error from reading the first line
}

// List returns the newest backups of a directory, the newest first. most limits
// their number; more is the number of the others. It reads only the first line of
// each, which for an encrypted one requires the private key.
func List(dir string, most int, key Key) (all []Entry, more int, err error) {
	files, err := os.ReadDir(dir)
	if err != nil {
		return nil, 0, err
	}
	for _, f := range files {
		if !f.Type().IsRegular() || !IsBackup(f.Name()) {
			continue
		}
		info, err := f.Info()
		if errors.Is(err, os.ErrNotExist) { // removed in the meantime
			continue
		}
		if err != nil {
			return nil, 0, err
		}
		all = append(all, Entry{Name: f.Name(), Bytes: info.Size(), Time: info.ModTime().UTC(), Suspect: strings.HasSuffix(f.Name(), suspectEnd)})
	}
	slices.SortFunc(all, func(a, b Entry) int { return cmp.Or(b.Time.Compare(a.Time), cmp.Compare(b.Name, a.Name)) })
	if n := len(all) - most; n > 0 {
		all = all[:most]
		more = n
	}
	for i := range all {
		all[i].read(dir, key)
	}
	return all, more, nil
}

// IsBackup reports whether name is the file name of a backup.
func IsBackup(name string) bool {
	return filepath.Base(name) == name && strings.HasSuffix(strings.TrimSuffix(name, suspectEnd), ending)
}

// Look returns the entry of a backup that was written with head.
func Look(path string, head Head) (Entry, error) {
	info, err := os.Lstat(path)
	if err != nil {
		return Entry{}, err
	}
	e := Entry{Name: info.Name(), Bytes: info.Size(), Time: info.ModTime().UTC()}
	e.describe(head)
	return e, nil
}

func (e *Entry) read(dir string, key Key) {
	head, err := readHead(filepath.Join(dir, e.Name), key)
	if err != nil {
		e.Fault = err.Error()
		return
	}
	e.describe(head)
}

func (e *Entry) describe(head Head) {
	e.Head = head
	if at, err := time.Parse(time.RFC3339, head.Time); err == nil {
		e.Time = at
	} else if at, err := time.Parse("pemba-"+stamp+ending, strings.TrimSuffix(e.Name, suspectEnd)); err == nil {
		e.Time = at
	}
}

// readHead reads the first line of a backup, except the schema, which can be long.
func readHead(name string, key Key) (Head, error) {
	f, err := os.Open(name)
	if err != nil {
		return Head{}, err
	}
	defer func() { _ = f.Close() }() // the file was only read
	text, err := Unpack(f, key)
	if _, encrypted := errors.AsType[*KeyError](err); encrypted {
		return Head{Number: "unknown"}, nil
	} else if err != nil {
		return Head{}, err
	}
	const most = 4 << 10 // bytes before the schema
	dec := json.NewDecoder(bufio.NewReader(io.LimitReader(text, most)))
	var h Head
	fields := map[string]any{
		"pembaBackup": &h.Format, "revision": &h.Revision, "number": &h.Number, "cluster": &h.Cluster, "epoch": &h.Epoch, "time": &h.Time,
	}
	if t, err := dec.Token(); err != nil || t != json.Delim('{') {
		return h, errors.New("this is not a backup")
	}
	for dec.More() {
		key, err := dec.Token()
		if err != nil || key == "schema" {
			break
		}
		to, ok := fields[fmt.Sprint(key)]
		if !ok {
			to = new(any)
		}
		if err := dec.Decode(to); err != nil {
			return h, errors.New("the first line is not a backup header")
		}
	}
	if h.Format == 0 {
		return h, errors.New("the first line is not a backup header")
	}
	return h, nil
}

// Schedule is the state of the scheduled backups in a directory.
type Schedule struct {
	Every     string    `json:"every"`
	Keep      int       `json:"keep"`
	LastRun   time.Time `json:"lastRun"`             // start of the last run
	LastError string    `json:"lastError,omitempty"` // "" if the last run succeeded

	LastSuccess time.Time `json:"lastSuccess,omitzero"` // start of the last run that succeeded
	Failures    uint64    `json:"failures,omitempty"`
}

const scheduleFile = "pemba-schedule.json"

// WriteSchedule writes the state of the schedule.
func WriteSchedule(dir string, s Schedule) error {
	data, err := json.MarshalIndent(s, "", "  ")
	if err != nil {
		return err
	}
	return Whole(filepath.Join(dir, scheduleFile), func(f io.Writer) error {
		_, err := f.Write(append(data, '\n'))
		return err
	})
}

// ReadSchedule returns the state of the schedule and the time between two backups.
// ok is false if there is no schedule.
func ReadSchedule(dir string) (s Schedule, every time.Duration, ok bool, err error) {
	data, err := os.ReadFile(filepath.Join(dir, scheduleFile))
	if errors.Is(err, os.ErrNotExist) {
		return s, 0, false, nil
	}
	if err == nil {
		err = json.Unmarshal(data, &s)
	}
	if err == nil {
		every, err = time.ParseDuration(s.Every)
	}
	if err != nil {
		return s, 0, false, fmt.Errorf("%s: %w", scheduleFile, err)
	}
	return s, every, true, nil
}
