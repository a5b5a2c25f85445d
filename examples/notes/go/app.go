package main

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/client"
)

const pageSize = 20

type app struct {
	pemba *client.Client
	notes sync.Map // Note to its text; stands in for the application's database
	locks sync.Map // Note to a *sync.Mutex; stands in for a lock on its row
}

func newApp(pemba *client.Client) http.Handler {
	a := &app{pemba: pemba}
	mux := http.NewServeMux()
	mux.HandleFunc("POST /notes", a.create)
	mux.HandleFunc("GET /notes", a.list)
	mux.HandleFunc("GET /notes/{id}", a.show)
	mux.HandleFunc("PUT /notes/{id}/viewers/{user}", a.share)
	mux.HandleFunc("DELETE /notes/{id}/viewers/{user}", a.share)
	return http.TimeoutHandler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("X-User") == "" {
			http.Error(w, "the X-User header is required", http.StatusUnauthorized)
			return
		}
		mux.ServeHTTP(w, r)
	}), 10*time.Second, "request timed out")
}

func user(name string) User { return User(client.EncodeID(name)) }

// currentUser trusts a header. Replace it with your authentication.
func currentUser(r *http.Request) User { return user(r.Header.Get("X-User")) }

// guard reports whether q is allowed. Otherwise it has sent the response.
func (a *app) guard(w http.ResponseWriter, r *http.Request, q client.Query) bool {
	if _, ok := a.notes.Load(Note(q.Resource.ID)); !ok {
		http.NotFound(w, r)
		return false
	}
	allowed, err := a.pemba.Allowed(r.Context(), q)
	if err != nil {
		fail(w, err)
	} else if !allowed {
		http.Error(w, "forbidden", http.StatusForbidden)
	}
	return allowed
}

func (a *app) create(w http.ResponseWriter, r *http.Request) {
	text, err := io.ReadAll(http.MaxBytesReader(w, r.Body, 1<<20))
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	note := Note(rand.Text())
	if _, err := a.pemba.Touch(r.Context(), note.Owner(currentUser(r))); err != nil {
		fail(w, err)
		return
	}
	a.notes.Store(note, string(text))
	reply(w, map[string]any{"id": note})
}

func (a *app) show(w http.ResponseWriter, r *http.Request) {
	if note := Note(r.PathValue("id")); a.guard(w, r, note.CanView(currentUser(r))) {
		text, _ := a.notes.Load(note)
		reply(w, map[string]any{"text": text})
	}
}

func (a *app) share(w http.ResponseWriter, r *http.Request) {
	note := Note(r.PathValue("id"))
	write := a.pemba.Touch
	if r.Method == http.MethodDelete {
		write = a.pemba.Delete
	}
	if !a.guard(w, r, note.CanShare(currentUser(r))) {
		return
	}
	grant := note.Viewer(user(r.PathValue("user")))
	// A grant that timed out could be applied after its revocation, so each change waits until the
	// one before it has a result.
	unlock := a.lock(note)
	defer unlock()
	if _, err := client.Settle(write(r.Context(), grant)); err != nil {
		fail(w, fmt.Errorf("%s %s: %w", r.Method, r.URL.EscapedPath(), err))
		return
	}
	w.WriteHeader(http.StatusNoContent)
}

func (a *app) lock(note Note) (unlock func()) {
	stored, _ := a.locks.LoadOrStore(note, new(sync.Mutex))
	mu := stored.(*sync.Mutex)
	mu.Lock()
	return mu.Unlock
}

func (a *app) list(w http.ResponseWriter, r *http.Request) {
	cursor := r.URL.Query().Get("cursor")
	ids, next, err := client.Page(r.Context(), a.pemba, NotesWithView(currentUser(r)), pageSize, cursor)
	switch {
	case cursor != "" && status.Code(err) == codes.FailedPrecondition: // such as another user's cursor
		http.Error(w, "invalid cursor", http.StatusBadRequest)
	case err != nil:
		fail(w, err)
	default:
		reply(w, struct {
			IDs  []Note `json:"ids"`
			Next string `json:"next,omitempty"`
		}{ids, next})
	}
}

func reply(w http.ResponseWriter, body any) {
	w.Header().Set("Content-Type", "application/json")
	if err := json.NewEncoder(w).Encode(body); err != nil {
		log.Print(err)
	}
}

// fail logs the details, which may name other users' data.
func fail(w http.ResponseWriter, err error) {
	log.Print(err)
	if code := status.Code(err); code == codes.InvalidArgument || code == codes.OutOfRange {
		http.Error(w, "invalid user name or cursor", http.StatusBadRequest)
		return
	}
	http.Error(w, "authorization is unavailable", http.StatusServiceUnavailable)
}
