package headers

import (
	"os"
	"regexp"
	"testing"
)

func TestEveryNameIsKnown(t *testing.T) {
	source, err := os.ReadFile("names.go")
	if err != nil {
		t.Fatal(err)
	}
	names := regexp.MustCompile(`"(pemba-[\w-]+)"`).FindAllSubmatch(source, -1)
	if len(names) == 0 {
		t.Fatal("names.go has no names")
	}
	for _, name := range names {
		if IsUnknown(string(name[1])) {
			t.Errorf("servers refuse %s: add it to IsUnknown", name[1])
		}
	}
}
