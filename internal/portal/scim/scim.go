// Package scim serves SCIM 2.0 (RFC 7643, RFC 7644). With it, the directory of a company,
// such as Microsoft Entra ID or Okta, creates, changes and deactivates users of the
// portal and maintains groups.
//
// The package translates between the protocol and portal.Roster. The portal decides what
// a token may do and what happens to users who leave, and it writes the audit log.
//
// Start reading at New. users.go and groups.go answer requests. attributes.go has the
// form in which resources are compared and changed, and filter.go and patch.go parse and
// apply what requests say about it. validate.go refuses what would otherwise be ignored,
// and revocations.go takes access away even if the rest of a request is refused.
package scim

import (
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/pemba-authz/pemba/internal/portal"
	"github.com/pemba-authz/pemba/internal/replica"
)

// Path is the path under which the handler must be mounted.
const Path = portal.ScimPath

// Config has the dependencies of the handler. Portal is required.
type Config struct {
	Portal *portal.Portal
	Logger *slog.Logger // nil: slog.Default()

	// Address returns the client address of a request. If it is nil, no address is
	// recorded.
	Address func(*http.Request) string

	// URL is the public base URL, such as "https://portal.example.com/scim/v2".
	URL string
}

const (
	maxBody   = 8 << 20 // bytes
	pageSize  = 100     // resources on a page if the request has no count
	maxPage   = 1_000
	mediaType = "application/scim+json"
)

// handler answers SCIM requests.
type handler struct {
	Config
	directory *portal.Directory
}

// New returns the handler for all requests under Path.
func New(c Config) http.Handler {
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	h := &handler{c, c.Portal.Directory()}
	mux := http.NewServeMux()
	for pattern, serve := range map[string]answer{
		"GET /Users": h.listUsers, "POST /Users": h.createUser,
		"GET /Users/{id}": h.getUser, "PUT /Users/{id}": h.replaceUser, "PATCH /Users/{id}": h.patchUser, "DELETE /Users/{id}": h.deleteUser,
		"GET /Groups": h.listGroups, "POST /Groups": h.createGroup,
		"GET /Groups/{id}": h.getGroup, "PUT /Groups/{id}": h.replaceGroup, "PATCH /Groups/{id}": h.patchGroup, "DELETE /Groups/{id}": h.deleteGroup,
	} {
		method, path, _ := strings.Cut(pattern, " ")
		mux.Handle(method+" "+Path+path, h.signed(serve))
	}
	// The features of the server are not secret, and some directories ask for them before
	// they have a token.
	for path, serve := range map[string]answer{
		"/ServiceProviderConfig": h.serviceProviderConfig, "/ResourceTypes": h.resourceTypes, "/ResourceTypes/{id}": h.resourceTypes,
		"/Schemas": h.schemas, "/Schemas/{id}": h.schemas,
	} {
		mux.Handle("GET "+Path+path, h.open(serve))
	}
	mux.Handle("/", h.signed(func(r *http.Request) (*reply, error) {
		return nil, &fault{http.StatusNotFound, "", r.Method + " " + r.URL.Path + " is not supported: this server provides Users and Groups, but not Bulk or Me"}
	}))
	return mux
}

// reply is the response to a request. body is nil for a response without a body.
type reply struct {
	status   int
	body     any
	location string
	etag     string
}

type answer func(*http.Request) (*reply, error)

// signed serves requests that have a valid SCIM token of a company.
func (h *handler) signed(serve answer) http.Handler {
	return h.open(func(r *http.Request) (*reply, error) {
		scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
		if !strings.EqualFold(scheme, "bearer") {
			token = ""
		}
		c, err := h.Portal.ScimCaller(r.Context(), strings.TrimSpace(token))
		if err != nil {
			return nil, err
		}
		c.Agent = r.UserAgent()
		c.RequestID = r.Header.Get("X-Request-Id")
		if h.Address != nil {
			c.Address = h.Address(r)
		}
		return serve(portal.WithRequest(r, c))
	})
}

// open serves all requests, even without a token.
func (h *handler) open(serve answer) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// net/http tells from the original's body whether the client waits for "100 Continue".
		r = r.WithContext(replica.WithArrival(r.Context()))
		r.Body = http.MaxBytesReader(w, r.Body, maxBody)
		a, err := serve(r)
		if err != nil {
			a = h.refuse(w, r, err)
		}
		head := w.Header()
		head.Set("Cache-Control", "no-store")
		if a.location != "" {
			head.Set("Location", a.location)
		}
		if a.etag != "" {
			head.Set("ETag", a.etag)
		}
		if a.body == nil {
			w.WriteHeader(a.status)
			return
		}
		head.Set("Content-Type", mediaType+"; charset=utf-8")
		w.WriteHeader(a.status)
		out := json.NewEncoder(w)
		out.SetEscapeHTML(false)
		_ = out.Encode(a.body) // fails only if the client is gone
	})
}

// fault is a SCIM error.
type fault struct {
	status int
	kind   string // the scimType, which can be ""
	detail string
}

func (f *fault) Error() string { return f.detail }

func invalidValue(detail string) error { return &fault{http.StatusBadRequest, "invalidValue", detail} }

// faults are the SCIM errors for the errors of the portal. A broken rule becomes
// "mutability", which means that the change does not fit the current state of the
// resource.
var faults = map[portal.Code]fault{
	portal.NotSignedIn: {http.StatusUnauthorized, "", ""},
	portal.NotAllowed:  {http.StatusForbidden, "", ""},
	portal.NotFound:    {http.StatusNotFound, "", ""},
	portal.Invalid:     {http.StatusBadRequest, "invalidValue", ""},
	portal.Taken:       {http.StatusConflict, "uniqueness", ""},
	portal.Rule:        {http.StatusBadRequest, "mutability", ""},
	portal.Conflict:    {http.StatusServiceUnavailable, "", ""},
	portal.Locked:      {http.StatusTooManyRequests, "", ""},
}

// attributeOf has the SCIM names of the portal's fields.
var attributeOf = map[string]string{
	"email": "emails", "given_name": "name.givenName", "surname": "name.familyName", "job_title": "title", "manager_email": "manager",
	"user_name": "userName", "external_id": "externalId", "name": "displayName",
}

// refuse returns the error response for err (RFC 7644, 3.12).
func (h *handler) refuse(w http.ResponseWriter, r *http.Request, err error) *reply {
	var f fault
	if own, ok := errors.AsType[*fault](err); ok {
		f = *own
	} else if refusal, ok := errors.AsType[*portal.Error](err); ok {
		f = faults[refusal.Code]
		f.detail = refusal.Msg
		if rest, ok := strings.CutPrefix(f.detail, refusal.Field+": "); ok && attributeOf[refusal.Field] != "" {
			f.detail = attributeOf[refusal.Field] + ": " + rest
		}
	} else if down, ok := errors.AsType[*replica.UnavailableError](err); ok {
		f = fault{http.StatusServiceUnavailable, "", down.Error()}
	} else {
		h.Logger.Error("a SCIM request failed", "method", r.Method, "path", r.URL.Path, "request_id", r.Header.Get("X-Request-Id"), "error", err)
		f = fault{http.StatusInternalServerError, "", "internal error; see the server log"}
	}
	if partial, ok := errors.AsType[*partialError](err); ok {
		f.detail += " (" + partial.applied + ")"
	}
	switch f.status {
	case http.StatusUnauthorized:
		w.Header().Set("WWW-Authenticate", `Bearer realm="scim"`)
	case http.StatusServiceUnavailable:
		w.Header().Set("Retry-After", strconv.Itoa(int(retryAfter/time.Second)))
	}
	return &reply{status: f.status, body: errorBody{[]string{errorSchema}, strconv.Itoa(f.status), f.kind, f.detail}}
}

const retryAfter = 5 * time.Second

type errorBody struct {
	Schemas []string `json:"schemas"`
	Status  string   `json:"status"`
	Kind    string   `json:"scimType,omitempty"`
	Detail  string   `json:"detail"`
}

// read parses the body of a request, which must be a JSON object.
func read(r *http.Request) (attributes, error) {
	in := json.NewDecoder(r.Body)
	var value any
	err := in.Decode(&value)
	if err == nil {
		if _, more := in.Token(); !errors.Is(more, io.EOF) {
			err = errors.New("unexpected data after the object")
		}
	}
	if tooLarge, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return nil, &fault{http.StatusRequestEntityTooLarge, "", "the body has more than " + strconv.FormatInt(tooLarge.Limit, 10) + " bytes; send fewer members at once"}
	}
	if err != nil {
		return nil, &fault{http.StatusBadRequest, "invalidSyntax", "the body is not one JSON object: " + err.Error()}
	}
	tree, ok := lower(value).(attributes)
	if !ok {
		return nil, &fault{http.StatusBadRequest, "invalidSyntax", "the body is not a JSON object"}
	}
	return tree, nil
}

// page is the requested part of a list.
type page struct{ skip, count int }

func pageOf(r *http.Request) (page, error) {
	p := page{0, pageSize}
	q := r.URL.Query()
	for _, f := range []struct {
		name string
		to   *int
		less int
	}{{"startIndex", &p.skip, 1}, {"count", &p.count, 0}} {
		text := q.Get(f.name)
		if text == "" {
			continue
		}
		n, err := strconv.Atoi(text)
		if err != nil {
			return p, invalidValue(f.name + ": " + strconv.Quote(text) + " is not an integer")
		}
		*f.to = max(0, n-f.less) // a startIndex below 1 means 1 (RFC 7644, 3.4.2.4)
	}
	p.count = min(p.count, maxPage)
	return p, nil
}

// list is the response to a query.
type list struct {
	Schemas   []string `json:"schemas"`
	Total     int      `json:"totalResults"`
	Start     int      `json:"startIndex"`
	Count     int      `json:"itemsPerPage"`
	Resources []any    `json:"Resources"`
}

func listOf(resources []any, total int, p page) *reply {
	if resources == nil {
		resources = []any{}
	}
	return &reply{status: http.StatusOK, body: list{[]string{listSchema}, total, p.skip + 1, len(resources), resources}}
}

// matches returns an error if the If-Match header of a request names another version than
// etag.
func matches(r *http.Request, etag string) error {
	want := r.Header.Get("If-Match")
	if want == "" || want == "*" {
		return nil
	}
	for tag := range strings.SplitSeq(want, ",") {
		if strings.TrimPrefix(strings.TrimSpace(tag), "W/") == strings.TrimPrefix(etag, "W/") {
			return nil
		}
	}
	return &fault{http.StatusPreconditionFailed, "", "the resource was modified concurrently; read it again"}
}

func (h *handler) url(parts ...string) string { return h.URL + "/" + strings.Join(parts, "/") }
