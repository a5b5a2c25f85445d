package logqueue

import (
	"bytes"
	"io"
)

// atomicWrite is the size up to which a pipe does not interleave a write with those of others (PIPE_BUF on Linux).
const atomicWrite = 4096

// Writer is an io.Writer that never blocks or fails. Each Write counts as one line.
type Writer struct {
	to     io.Writer
	queue  queue[[]byte]
	buffer []byte // used only by deliver
}

// NewWriter returns a Writer that writes to another. report must write the notice of dropped lines,
// but not through the returned Writer. If it fails, the next notice includes its lines.
func NewWriter(to io.Writer, report func(dropped uint64) error) *Writer {
	w := &Writer{to: to}
	w.queue.deliver = w.deliver
	w.queue.report = report
	return w
}

// Write implements io.Writer.
func (w *Writer) Write(line []byte) (int, error) {
	if len(line) > 0 {
		w.queue.add(bytes.Clone(line), len(line))
	}
	return len(line), nil
}

// deliver joins lines, so that one goroutine keeps up with many that log.
func (w *Writer) deliver(lines [][]byte) (taken int, err error) {
	if len(lines[0]) > atomicWrite {
		_, err = w.to.Write(lines[0])
		return 1, err
	}
	w.buffer = w.buffer[:0]
	for taken < len(lines) && len(w.buffer)+len(lines[taken]) <= atomicWrite {
		w.buffer = append(w.buffer, lines[taken]...)
		taken++
	}
	_, err = w.to.Write(w.buffer)
	return taken, err
}

// Flush waits until the earlier lines are written, for at most a few seconds.
func (w *Writer) Flush() { w.queue.flush() }

// Dropped returns how many lines did not fit into the queue, or could not be written.
func (w *Writer) Dropped() uint64 { return w.queue.dropped.Load() }

// Unwrap returns the destination.
func (w *Writer) Unwrap() io.Writer { return w.to }
