package decisionlog

import (
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"
)

// file is a sink that writes JSON lines.
type file struct {
	name   string         // "" for a writer that the caller opened
	to     io.WriteCloser // nil until a named pipe has had a reader
	buffer []byte
	torn   bool // the last write failed, so the last line may be incomplete
}

// ToFile returns a sink that appends to a file. It creates the file if necessary. Only
// the owner and the group can read it. A named pipe need not have a reader yet.
func ToFile(name string) (Sink, error) {
	f := &file{name: name}
	err := f.reopen()
	if errors.Is(err, syscall.ENXIO) {
		if info, err := os.Stat(name); err == nil && info.Mode()&os.ModeNamedPipe != 0 {
			return f, nil
		}
	}
	return f, err
}

// ToWriter returns a sink for an open writer, such as stdout. It does not close the
// writer.
func ToWriter(w io.Writer) Sink { return &file{to: leftOpen{w}} }

type leftOpen struct{ io.Writer }

func (leftOpen) Close() error { return nil }

func (f *file) reopen() error {
	if f.name == "" {
		return nil
	}
	// Without O_NONBLOCK, opening a named pipe waits for a reader.
	next, err := os.OpenFile(f.name, os.O_APPEND|os.O_CREATE|os.O_WRONLY|syscall.O_NONBLOCK, 0o640)
	if err != nil {
		return fmt.Errorf("opening the decision log: %w", err) // the old file stays in use
	}
	if f.to != nil {
		err = f.to.Close()
	}
	f.to = next
	f.torn = false
	return err
}

// write writes all lines with one system call, so that the lines of several processes do
// not mix.
func (f *file) write(lines []line) error {
	if f.to == nil {
		if err := f.reopen(); err != nil {
			return temporaryError{err}
		}
	}
	f.buffer = f.buffer[:0]
	if f.torn {
		f.buffer = append(f.buffer, '\n')
	}
	for i := range lines {
		f.buffer = lines[i].appendJSON(f.buffer)
	}
	n, err := f.to.Write(f.buffer)
	f.torn = err != nil && (n > 0 || f.torn)
	return err
}

func (f *file) close() error {
	if f.to == nil {
		return nil
	}
	return f.to.Close()
}
