package cli

import (
	"os"
	"time"

	"github.com/schollz/progressbar/v3"
)

// ProgressEvery is how often a bar is drawn at most.
const ProgressEvery = 100 * time.Millisecond

// Progress shows how far long work is, on stderr and only if that is a
// terminal. A nil progress shows nothing.
type Progress struct{ bar *progressbar.ProgressBar }

// Progress starts a bar; a total of -1 is not known beforehand.
func (a *App) Progress(total int64, what string) *Progress { return a.newProgress(total, what, false) }

// ByteProgress is progress in bytes.
func (a *App) ByteProgress(total int64, what string) *Progress {
	return a.newProgress(total, what, true)
}

func (a *App) newProgress(total int64, what string, bytes bool) *Progress {
	if !IsTerminal(a.Stderr) {
		return nil
	}
	rate := progressbar.OptionShowIts()
	if bytes {
		rate = progressbar.OptionShowBytes(true)
	}
	return &Progress{progressbar.NewOptions64(total,
		progressbar.OptionSetWriter(a.Stderr),
		progressbar.OptionSetDescription(what),
		progressbar.OptionShowCount(),
		rate,
		progressbar.OptionThrottle(ProgressEvery),
		progressbar.OptionClearOnFinish(),
		progressbar.OptionEnableColorCodes(os.Getenv("NO_COLOR") == ""),
	)}
}

// Set says that done of total is done.
func (p *Progress) Set(done, total int64) {
	if p != nil {
		p.bar.ChangeMax64(total)
		_ = p.bar.Set64(done)
	}
}

func (p *Progress) Add(n int64) {
	if p != nil {
		// A bar that cannot be drawn is not a reason to stop.
		_ = p.bar.Add64(n)
	}
}

// Each says that one more is done.
func (p *Progress) Each() error {
	p.Add(1)
	return nil
}

func (p *Progress) Finish() {
	if p != nil {
		_ = p.bar.Finish()
	}
}
