// This program is the service of docs/portal/services.md. It accepts the portal's access tokens.
package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"log"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/client"
)

func main() {
	pemba, err := client.Dial(client.Config{
		Addresses: []string{cmp.Or(os.Getenv("PEMBA_ENDPOINT"), "127.0.0.1:50051")}, Key: os.Getenv("PEMBA_TOKEN"), Insecure: true,
	})
	if err != nil {
		log.Fatal(err)
	}
	provider, err := oidc.NewProvider(context.Background(), os.Getenv("PEMBA_URL")+"/oidc")
	if err != nil {
		log.Fatal(err)
	}
	s := &service{
		pemba:    pemba,
		verifier: provider.Verifier(&oidc.Config{SkipClientIDCheck: true}), // authenticate checks the audience
		clients:  strings.Fields(strings.ReplaceAll(os.Getenv("CLIENT_ID"), ",", " ")),
	}
	if len(s.clients) == 0 {
		log.Fatal("set CLIENT_ID to the client id of each company, separated by commas")
	}

	mux := http.NewServeMux()
	mux.Handle("GET /models/{id}/editable", s.handle(s.editable))
	mux.Handle("GET /models", s.handle(s.models))
	mux.Handle("GET /reports", s.handle(s.reports))
	mux.Handle("GET /projects", s.handle(s.projects))
	mux.Handle("POST /projects/{id}/jobs", s.handle(s.createJob))
	mux.Handle("GET /jobs", s.handle(s.jobs))
	server := &http.Server{Addr: cmp.Or(os.Getenv("LISTEN"), "127.0.0.1:8081"), Handler: mux, ReadTimeout: 10 * time.Second}
	log.Fatal(server.ListenAndServe())
}

type service struct {
	pemba    *client.Client
	verifier *oidc.IDTokenVerifier
	clients  []string // one for each company
}

// caller holds the claims of a verified token.
type caller struct {
	User         User         `json:"sub"`
	Subscription Subscription `json:"subscription"`
}

var errForbidden = errors.New("permission denied")

// authenticate verifies the token's signature, issuer, audience and expiration.
func (s *service) authenticate(r *http.Request) (caller, error) {
	token, err := s.verifier.Verify(r.Context(), strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer "))
	if err != nil {
		return caller{}, err
	}
	if !slices.ContainsFunc(token.Audience, func(id string) bool { return slices.Contains(s.clients, id) }) {
		return caller{}, errors.New("the token was issued to another client")
	}
	var c caller
	err = token.Claims(&c)
	return c, err
}

func (s *service) editable(r *http.Request, c caller) (any, error) {
	return s.pemba.Allowed(r.Context(), Model(r.PathValue("id")).CanEdit(c.User))
}

func (s *service) models(r *http.Request, c caller) (any, error) {
	ids, next, err := client.Page(r.Context(), s.pemba, ModelsWithRead(c.User), 100, r.FormValue("cursor"))
	return map[string]any{"ids": ids, "next": next}, err
}

func (s *service) reports(r *http.Request, c caller) (any, error) {
	ids, next, err := client.Page(r.Context(), s.pemba, ReportsWithView(c.User), 100, r.FormValue("cursor"))
	return map[string]any{"ids": ids, "next": next}, err
}

// projects omits the user's projects in other services.
func (s *service) projects(r *http.Request, c caller) (any, error) {
	lookup := ProjectsWithRead(c.User).Where(ProjectsWithSubscription(c.Subscription))
	ids, next, err := client.Page(r.Context(), s.pemba, lookup, 100, r.FormValue("cursor"))
	return map[string]any{"ids": ids, "next": next}, err
}

func (s *service) createJob(r *http.Request, c caller) (any, error) {
	project := Project(r.PathValue("id"))
	for _, query := range []client.Query{project.CanEdit(c.User), project.CanSubscription(c.Subscription)} {
		allowed, err := s.pemba.Allowed(r.Context(), query)
		if err != nil || !allowed {
			return nil, cmp.Or(err, errForbidden)
		}
	}
	job := Job(rand.Text())
	_, err := s.pemba.Touch(r.Context(), job.Project(project), job.Subscription(c.Subscription))
	return job, err
}

func (s *service) jobs(r *http.Request, c caller) (any, error) {
	ids, next, err := client.Page(r.Context(), s.pemba, JobsWithView(c.User), 100, r.FormValue("cursor"))
	return map[string]any{"ids": ids, "next": next}, err
}

func (s *service) handle(answer func(*http.Request, caller) (any, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		c, err := s.authenticate(r)
		if err != nil {
			http.Error(w, "a valid access token is required", http.StatusUnauthorized)
			return
		}
		body, err := answer(r, c)
		if errors.Is(err, errForbidden) {
			http.Error(w, err.Error(), http.StatusForbidden)
			return
		}
		switch status.Code(err) {
		case codes.OK:
			w.Header().Set("Content-Type", "application/json")
			err = json.NewEncoder(w).Encode(body)
		case codes.InvalidArgument, codes.FailedPrecondition, codes.OutOfRange:
			http.Error(w, "invalid id or cursor", http.StatusBadRequest)
		default:
			http.Error(w, "authorization is unavailable", http.StatusServiceUnavailable)
		}
		if err != nil {
			log.Print(err)
		}
	}
}
