package backup

import (
	"errors"
	"io"
	"os"
	"testing"
)

func TestWholeFollowsLinks(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := errors.Join(os.Mkdir("d", 0o700), os.Symlink("d/next", "link"), os.Symlink("file", "d/next"), os.Symlink("loop", "loop")); err != nil {
		t.Skip("cannot create symbolic links:", err)
	}
	for _, text := range []string{"created", "replaced"} {
		err := Whole("link", func(w io.Writer) error {
			_, err := io.WriteString(w, text)
			return err
		})
		if got, _ := os.ReadFile("d/file"); err != nil || string(got) != text {
			t.Errorf("the target holds %q, %v; want %q", got, err, text)
		}
	}
	if Whole("loop", func(io.Writer) error { return nil }) == nil {
		t.Error("a cyclic link was replaced")
	}
}
