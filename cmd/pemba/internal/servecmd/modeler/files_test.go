package modeler

import (
	"crypto/sha256"
	"fmt"
	"os"
	"testing"
)

func TestLibrariesAreNew(t *testing.T) {
	lock, err := os.ReadFile("libraries/package-lock.json")
	if err != nil {
		t.Fatal(err)
	}
	packed, err := libraries()
	if err != nil {
		t.Fatal(err)
	}
	if packed.Comment != fmt.Sprintf("%x", sha256.Sum256(lock)) {
		t.Error("libraries.zip is older than libraries/package-lock.json: run `go generate ./cmd/pemba/internal/servecmd/modeler` and commit it")
	}
}
