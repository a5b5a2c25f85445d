package objstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/pemba-authz/pemba/internal/testenv"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func open(t *testing.T, location string) Store {
	t.Helper()
	s, err := Open(location)
	must(t, err)
	return s
}

func TestDirectory(t *testing.T) { checkStore(t, open(t, t.TempDir()+"/new/é x")) }

func TestBucket(t *testing.T) {
	bucket := testenv.S3(t)
	checkStore(t, open(t, bucket))
	checkStore(t, open(t, bucket+"/new/é x/"))
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := open(t, bucket).List(cancelled, "", ""); !errors.Is(err, context.Canceled) {
		t.Errorf("a cancelled listing: %v", err)
	}
	if _, err := open(t, "s3://missing").List(t.Context(), "", ""); err == nil {
		t.Error("a missing bucket is listed")
	}
	t.Setenv("AWS_SECRET_ACCESS_KEY", "wrong")
	if _, err := open(t, bucket).Get(t.Context(), "a/1"); err == nil || errors.Is(err, fs.ErrNotExist) {
		t.Errorf("with a wrong secret: %v", err)
	}
}

func checkStore(t *testing.T, s Store) {
	ctx := t.Context()
	lists := func(dir, after, want string) {
		t.Helper()
		entries, err := s.List(ctx, dir, after)
		var names []string
		for _, e := range entries {
			names = append(names, e.Name)
		}
		if err != nil || fmt.Sprint(names) != want {
			t.Errorf("%q after %q has %v, want %s: %v", dir, after, names, want, err)
		}
	}
	lists("", "", "[]")
	large := strings.Repeat("x", testenv.Size(1<<10, partSize+1))
	for _, name := range []string{"a/2", "a/1", "ab/1", "a/1"} {
		must(t, s.Put(ctx, name, strings.NewReader("x")))
	}
	must(t, s.Put(ctx, "a/3", strings.NewReader(large)))
	if err := s.Put(ctx, "a/4", io.MultiReader(strings.NewReader("x"), iotest.ErrReader(fs.ErrClosed))); !errors.Is(err, fs.ErrClosed) {
		t.Errorf("a failing source: %v", err)
	}
	lists("", "", "[a ab]")
	lists("a", "1", "[2 3]")
	r, err := s.Get(ctx, "a/3")
	must(t, err)
	got, err := io.ReadAll(r)
	must(t, errors.Join(err, r.Close(), s.Remove(ctx, "a/3"), s.Remove(ctx, "a/3")))
	if string(got) != large {
		t.Errorf("read %d bytes of %d", len(got), len(large))
	}
	if _, err := s.Get(ctx, "a/3"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a removed object: %v", err)
	}
}

func TestOpenRefuses(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", "")
	t.Setenv("AWS_ENDPOINT_URL_S3", "http://127.0.0.1:1")
	for location, want := range map[string]string{
		"s3://bucket":                         "no credentials",
		"s3://":                               "expected s3://",
		"s3:/bucket":                          "a location is",
		"gs://bucket":                         "a location is",
		"s3://id:hidden@bucket":               "expected s3://",
		"s3://localhost:9000/bucket":          "?endpoint=",
		"s3://bucket?secret=hidden":           `option "secret"`,
		"s3://bucket?endpoint=":               `option "endpoint"`,
		"s3://bucket?endpoint=localhost:9000": "https://HOST",
		"s3://bucket?credentials=hidden":      "role",
	} {
		if _, err := Open(location); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hidden") {
			t.Errorf("%s: %v, want %q", location, err, want)
		}
	}
}
