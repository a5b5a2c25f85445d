package servecmd

import (
	"io"
	"testing"
	"testing/synctest"
)

func TestLossyWriter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reader, pipe := io.Pipe()
		w := &lossyWriter{to: pipe}
		write := func(text string) {
			if _, err := io.WriteString(w, text); err != nil {
				t.Error(err)
			}
		}
		write("stalled ")
		write("dropped ")
		read := make(chan []byte)
		go func() {
			text, _ := io.ReadAll(reader)
			read <- text
		}()
		synctest.Wait()
		write("resumed")
		_ = pipe.Close()
		write("closed")
		if got := string(<-read); got != "stalled resumed" {
			t.Errorf("read %q", got)
		}
	})
}
