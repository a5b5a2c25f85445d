package migratecmd

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/openfga/language/pkg/go/transformer"
)

// oldOpenFGA is a source that answers the reading calls of OpenFGA's HTTP API. It shares no
// code with Pemba's own. Any other call fails the test.
type oldOpenFGA struct {
	*httptest.Server
	mu     sync.Mutex
	stores []*oldStore
	before func(http.ResponseWriter, *http.Request) (answered bool)
}

type oldStore struct {
	id        string
	models    []string          // ids, newest first
	generated int               // tuples that come before all others, and are computed instead of kept
	changes   []oldChange       // by their numbers
	tuples    []oldChange       // likewise
	texts     map[string]string // of models other than oldModel, by id
	deleted   bool              // GetStore fails, but as in OpenFGA all other calls work
}

// oldChange makes a user a reader of an object, or takes that back.
type oldChange struct {
	number       int
	object, user string
	context      string // for the condition, as JSON; "" for no condition
	remove       bool
	at           time.Time
}

const (
	oldModel = `model
  schema 1.1
type user
type page
  relations
    define reader: [user, user with open]
    define can_read: reader
condition open(now: bool, note: string) {
  now || note == "always"
}`
	oldAssertion = `{"tuple_key":{"object":"page:0000000","relation":"can_read","user":"user:0"},"expectation":true}`
	oldTime      = "2021-02-03T04:05:06.789Z"
)

func oldID(n int) string { return fmt.Sprintf("01F%023d", n) }

func newOldOpenFGA(t *testing.T, stores ...*oldStore) *oldOpenFGA {
	o, mux := &oldOpenFGA{stores: stores}, http.NewServeMux()
	model := transformer.MustTransformDSLToJSON(oldModel)[1:]
	handle := func(pattern string, answer func(*oldStore, oldRequest) string) {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			q, text := parseOldRequest(r), ""
			switch i := slices.IndexFunc(o.stores, func(s *oldStore) bool { return s.id == cmp.Or(r.PathValue("id"), s.id) }); {
			case i < 0, o.stores[i].deleted && pattern == "GET /stores/{id}":
				w.WriteHeader(http.StatusNotFound)
				text = `{"code":"store_id_not_found","message":"store ID not found"}`
			case q.Size > 100:
				t.Errorf("a page of %d", q.Size)
			default:
				if text = answer(o.stores[i], q); strings.HasPrefix(text, `{"code"`) {
					w.WriteHeader(http.StatusBadRequest)
				}
			}
			_, _ = w.Write([]byte(text)) // the import may have been interrupted
		})
	}
	handle("GET /stores", func(_ *oldStore, q oldRequest) string {
		q.Size = 1
		return q.page("stores", len(o.stores), func(i int) string { return o.stores[i].describe(q) })
	})
	handle("GET /stores/{id}", (*oldStore).describe)
	handle("GET /stores/{id}/authorization-models", func(s *oldStore, q oldRequest) string {
		return q.page("authorization_models", len(s.models), func(i int) string {
			if text := s.texts[s.models[i]]; text != "" {
				return `{"id":"` + s.models[i] + `",` + transformer.MustTransformDSLToJSON(text)[1:]
			}
			return `{"id":"` + s.models[i] + `",` + model
		})
	})
	handle("GET /stores/{id}/assertions/{model}", func(*oldStore, oldRequest) string { return `{"assertions":[` + oldAssertion + `]}` })
	handle("GET /stores/{id}/changes", (*oldStore).readChanges)
	handle("POST /stores/{id}/read", (*oldStore).read)
	handle("POST /stores/{id}/check", (*oldStore).check)
	mux.HandleFunc("/", func(_ http.ResponseWriter, r *http.Request) { t.Errorf("the source got %s %s", r.Method, r.URL) })
	o.Server = httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		o.change(func() {
			if o.before == nil || !o.before(w, r) {
				mux.ServeHTTP(w, r)
			}
		})
	}))
	t.Cleanup(o.Close)
	return o
}

// change runs f between two calls.
func (o *oldOpenFGA) change(f func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	f()
}

// intercept lets f see the calls whose path ends with a text, counted from 1, and answer them.
func (o *oldOpenFGA) intercept(path string, f func(nth int, w http.ResponseWriter, r *http.Request) (answered bool)) {
	n := 0
	o.change(func() {
		o.before = func(w http.ResponseWriter, r *http.Request) bool {
			if !strings.HasSuffix(r.URL.Path, path) {
				return false
			}
			n++
			return f(n, w, r)
		}
	})
}

type oldRequest struct {
	Size    int                           `json:"page_size"`
	Token   string                        `json:"continuation_token"`
	Key     struct{ User, Object string } `json:"tuple_key"`
	Context struct{ Now *bool }
	from    int
	since   time.Time
}

// parseOldRequest reads the query and the body. What is absent stays zero.
func parseOldRequest(r *http.Request) (q oldRequest) {
	query := r.URL.Query()
	q.Token = query.Get("continuation_token")
	q.Size, _ = strconv.Atoi(query.Get("page_size"))
	q.since, _ = time.Parse(time.RFC3339, query.Get("start_time"))
	_ = json.NewDecoder(r.Body).Decode(&q)
	q.from, _ = strconv.Atoi(strings.TrimSuffix(q.Token, "=="))
	return q
}

func (q oldRequest) page(name string, total int, item func(int) string) string {
	var items []string
	for i := q.from; i < min(total, q.from+q.Size); i++ {
		items = append(items, item(i))
	}
	if q.Token = ""; q.from+q.Size < total {
		q.Token = fmt.Sprint(q.from+q.Size, "==")
	}
	return oldPage(name, items, q.Token)
}

func oldPage(name string, items []string, token string) string {
	return `{"` + name + `":[` + strings.Join(items, ",") + `],"continuation_token":"` + token + `","field_of_a_later_version":1}`
}

func (s *oldStore) describe(oldRequest) string {
	return fmt.Sprintf(`{"id":%q,"name":"wiki","created_at":%q,"updated_at":%[2]q,"deleted_at":null}`, s.id, oldTime)
}

// write commits a change. One without a number comes last, and leaves a gap before it.
func (s *oldStore) write(c oldChange) {
	if c.number == 0 {
		c.number = s.generated + 10*(len(s.changes)+1)
	}
	s.changes = append(s.changes, c)
	slices.SortFunc(s.changes, func(a, b oldChange) int { return a.number - b.number })
	if s.tuples = slices.DeleteFunc(s.tuples, func(t oldChange) bool { return t.object == c.object && t.user == c.user }); !c.remove {
		s.tuples = append(s.tuples, c)
		slices.SortFunc(s.tuples, func(a, b oldChange) int { return a.number - b.number })
	}
}

func generatedChange(i int) oldChange {
	return oldChange{number: i, object: fmt.Sprintf("page:%07d", i), user: "user:" + strconv.Itoa(i/1000)}
}

// fields returns the tuple and its time as JSON.
func (c oldChange) fields() string {
	condition, at := "null", oldTime
	if c.context != "" {
		condition = `{"name":"open","context":` + c.context + `}`
	}
	if !c.at.IsZero() {
		at = c.at.Format(time.RFC3339Nano)
	}
	return `{"user":"` + c.user + `","relation":"reader","object":"` + c.object + `","condition":` + condition + `},"timestamp":"` + at + `"`
}

func (s *oldStore) readChanges(q oldRequest) string {
	var items []string
	add := func(c oldChange) {
		operation := "WRITE"
		if c.remove {
			operation = "DELETE"
		}
		if c.number >= q.from && !c.at.Before(q.since) && len(items) < q.Size {
			items = append(items, `{"tuple_key":`+c.fields()+`,"operation":"TUPLE_OPERATION_`+operation+`"}`)
			q.Token = strconv.Itoa(c.number+1) + "=="
		}
	}
	for i := q.from; i < min(s.generated, q.from+q.Size); i++ {
		add(generatedChange(i))
	}
	for _, c := range s.changes {
		add(c)
	}
	return oldPage("changes", items, q.Token)
}

// read continues after a number, so that writes between two pages hide no other tuple.
func (s *oldStore) read(q oldRequest) string {
	var found []oldChange
	for i := q.from; i < s.generated && (len(found) <= q.Size || q.Key.Object != ""); i++ {
		found = append(found, generatedChange(i))
	}
	var items []string
	for _, c := range append(found, s.tuples...) {
		switch {
		case c.number < q.from, q.Key.Object != "" && (c.object != q.Key.Object || c.user != q.Key.User):
		case len(items) == q.Size:
			return oldPage("tuples", items, fmt.Sprint(c.number, "=="))
		default:
			items = append(items, `{"key":`+c.fields()+`}`)
		}
	}
	return oldPage("tuples", items, "")
}

func (s *oldStore) check(q oldRequest) string {
	candidates := s.tuples
	if i, err := strconv.Atoi(strings.TrimPrefix(q.Key.Object, "page:")); err == nil && i < s.generated {
		candidates = []oldChange{generatedChange(i)}
	}
	i := slices.IndexFunc(candidates, func(t oldChange) bool { return t.object == q.Key.Object && t.user == q.Key.User })
	if i >= 0 && candidates[i].context != "" {
		if q.Context.Now != nil && strings.Contains(candidates[i].context, `"note"`) && !strings.Contains(candidates[i].context, "dropped") {
			return fmt.Sprintf(`{"allowed":%t}`, *q.Context.Now || strings.Contains(candidates[i].context, "always"))
		}
		return `{"code":"validation_error","message":"a parameter is missing"}`
	}
	return fmt.Sprintf(`{"allowed":%t,"resolution":""}`, i >= 0)
}
