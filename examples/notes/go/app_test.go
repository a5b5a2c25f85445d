package main

import (
	"encoding/json"
	"net/http/httptest"
	"net/url"
	"os"
	"slices"
	"testing"

	"github.com/pemba-authz/pemba/pembatest"
)

func TestNotes(t *testing.T) {
	schema, err := os.ReadFile("../schema.zed")
	if err != nil {
		t.Fatal(err)
	}
	pemba := pembatest.New(t)
	pemba.Load(string(schema))
	app := newApp(pemba.Connect())

	type result struct {
		ID, Next string
		IDs      []string
	}
	expect := func(status int, user, method, path string) (body result) {
		t.Helper()
		w, r := httptest.NewRecorder(), httptest.NewRequest(method, path, nil)
		r.Header.Set("X-User", user)
		app.ServeHTTP(w, r)
		if w.Code != status || status == 200 && json.Unmarshal(w.Body.Bytes(), &body) != nil {
			t.Fatalf("%s %s as %q: %d %s, want %d", method, path, user, w.Code, w.Body, status)
		}
		return body
	}

	note := "/notes/" + expect(200, "ana@example.com", "POST", "/notes").ID
	expect(204, "ana@example.com", "PUT", note+"/viewers/bo")
	expect(200, "bo", "GET", note)
	expect(403, "bo", "PUT", note+"/viewers/eve")
	expect(204, "ana@example.com", "DELETE", note+"/viewers/bo")
	expect(403, "bo", "GET", note)
	expect(401, "", "GET", note)

	var want []string
	for range pageSize + 2 {
		want = append(want, expect(200, "bo", "POST", "/notes").ID)
	}
	first := expect(200, "bo", "GET", "/notes")
	second := expect(200, "bo", "GET", "/notes?cursor="+url.QueryEscape(first.Next))
	got := slices.Concat(first.IDs, second.IDs)
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) || second.Next != "" {
		t.Errorf("pages %v and %v, want %v", first, second, want)
	}
	expect(400, "eve", "GET", "/notes?cursor="+url.QueryEscape(first.Next))

	// A check that fails does not grant access.
	pemba.Load("definition user {} definition note { relation owner: user }")
	expect(503, "ana@example.com", "GET", note)
}
