package cli

import "strings"

// Branch is a tree of lines.
type Branch struct {
	Text  string
	Below []Branch
}

// Draw returns the tree, one line a branch, without the last newline.
func (b Branch) Draw(color Palette) string {
	var out strings.Builder
	b.write(&out, color, "", "")
	return strings.TrimSuffix(out.String(), "\n")
}

// write draws a branch after the prefix first, and what hangs below it after
// the prefix rest.
func (b Branch) write(out *strings.Builder, color Palette, first, rest string) {
	out.WriteString(color.Dim(first) + b.Text + "\n")
	for i, child := range b.Below {
		if i == len(b.Below)-1 {
			child.write(out, color, rest+"└─ ", rest+"   ")
		} else {
			child.write(out, color, rest+"├─ ", rest+"│  ")
		}
	}
}
