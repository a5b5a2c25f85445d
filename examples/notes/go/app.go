package main

import (
	"crypto/rand"
	"encoding/json"
	"io"
	"log"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// note stands in for a row of the application's database.
type note struct {
	id, text string
	writing  sync.Mutex
	token    atomic.Pointer[v1.ZedToken] // of the last change to its relationships
}

type app struct {
	pemba v1.PermissionsServiceClient
	notes sync.Map // ID to *note
}

type noteHandler func(http.ResponseWriter, *http.Request, *note)

func newApp(pemba v1.PermissionsServiceClient) http.Handler {
	a, mux := &app{pemba: pemba}, http.NewServeMux()
	mux.HandleFunc("POST /notes", a.create)
	mux.HandleFunc("GET /notes", a.list)
	mux.HandleFunc("GET /notes/{id}", a.guard("view", show))
	mux.HandleFunc("PUT /notes/{id}/viewers/{user}", a.guard("share", a.share(v1.RelationshipUpdate_OPERATION_TOUCH)))
	mux.HandleFunc("DELETE /notes/{id}/viewers/{user}", a.guard("share", a.share(v1.RelationshipUpdate_OPERATION_DELETE)))
	return http.TimeoutHandler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if currentUser(r) == "" {
			http.Error(w, "the X-User header is required", http.StatusUnauthorized)
			return
		}
		mux.ServeHTTP(w, r)
	}), 10*time.Second, "request timed out")
}

// currentUser trusts a header. Replace it with your authentication.
func currentUser(r *http.Request) string { return r.Header.Get("X-User") }

func (a *app) guard(permission string, next noteHandler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		n, ok := a.notes.Load(r.PathValue("id"))
		if !ok {
			http.NotFound(w, r)
			return
		}
		switch allowed, err := a.check(r.Context(), n.(*note), permission, currentUser(r)); {
		case err != nil:
			fail(w, err)
		case !allowed:
			http.Error(w, "forbidden", http.StatusForbidden)
		default:
			next(w, r, n.(*note))
		}
	}
}

func (a *app) create(w http.ResponseWriter, r *http.Request) {
	text, err := io.ReadAll(http.MaxBytesReader(w, r.Body, 1<<20))
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	n := &note{id: rand.Text(), text: string(text)}
	if err := a.write(r.Context(), v1.RelationshipUpdate_OPERATION_TOUCH, n, "owner", currentUser(r)); err != nil {
		fail(w, err)
		return
	}
	a.notes.Store(n.id, n)
	reply(w, map[string]string{"id": n.id})
}

func show(w http.ResponseWriter, _ *http.Request, n *note) {
	reply(w, map[string]string{"text": n.text})
}

func (a *app) share(op v1.RelationshipUpdate_Operation) noteHandler {
	return func(w http.ResponseWriter, r *http.Request, n *note) {
		if err := a.write(r.Context(), op, n, "viewer", r.PathValue("user")); err != nil {
			fail(w, err)
			return
		}
		w.WriteHeader(http.StatusNoContent)
	}
}

func (a *app) list(w http.ResponseWriter, r *http.Request) {
	cursor := r.URL.Query().Get("cursor")
	p, err := a.lookup(r.Context(), currentUser(r), cursor)
	if cursor != "" && status.Code(err) == codes.FailedPrecondition { // such as another user's cursor
		http.Error(w, "invalid cursor", http.StatusBadRequest)
		return
	}
	if err != nil {
		fail(w, err)
		return
	}
	reply(w, p)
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
