package cli

import "os"

// Palette colours words, on a terminal and without NO_COLOR; else it leaves
// them as they are.
type Palette struct{ on bool }

func (a *App) Palette() Palette {
	if !IsTerminal(a.Stdout) || a.Format != "auto" || os.Getenv("NO_COLOR") != "" || os.Getenv("TERM") == "dumb" {
		return Palette{}
	}
	return Palette{on: enableANSI(unqueued(a.Stdout).(*os.File))} // a terminal is a file
}

func (p Palette) paint(code string, text string) string {
	if !p.on || text == "" {
		return text
	}
	return "\x1b[" + code + "m" + text + "\x1b[m"
}

// The 16 colours every terminal has, in the shades its user has chosen.
func (p Palette) Good(text string) string  { return p.paint("32", text) }
func (p Palette) Bad(text string) string   { return p.paint("31", text) }
func (p Palette) Maybe(text string) string { return p.paint("33", text) }
func (p Palette) Dim(text string) string   { return p.paint("90", text) }
