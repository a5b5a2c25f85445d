package searchsync

import (
	"encoding/json"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
)

const (
	subjectsIndex = "pemba-subjects"
	documentIndex = "documents"
)

// record is one version of a document.
type record struct {
	seqNo  float64
	source object
}

// standIn is OpenSearch as a transport. It applies the items of a bulk request in any order, and
// keeps every version that a search may see: that of the last refresh, and all later ones.
type standIn struct {
	t      *testing.T
	random *rand.Rand
	docs   map[string]map[string][]record // by index and ID; the newest is last
	seqNo  map[string]float64

	// fault returns the status with which a request or an item fails, or 0. A request with
	// StatusGatewayTimeout is applied all the same.
	fault   func(call, index, id string) int
	changed func() // after each write

	requests int
	written  map[string]int // by index
}

func newStandIn(t *testing.T, random *rand.Rand) *standIn {
	return &standIn{
		t: t, random: random, docs: map[string]map[string][]record{subjectsIndex: {}, documentIndex: {}},
		seqNo: map[string]float64{}, written: map[string]int{}, fault: noFault, changed: func() {},
	}
}

func noFault(_, _, _ string) int { return 0 }

func (s *standIn) newest(index, id string) (r record, found bool) {
	versions := s.docs[index][id]
	if len(versions) == 0 {
		return record{}, false
	}
	return versions[len(versions)-1], true
}

func (s *standIn) put(index, id string, source object) {
	s.seqNo[index]++
	if index == subjectsIndex { // which is read in real time
		s.docs[index][id] = nil
	}
	s.docs[index][id] = append(s.docs[index][id], record{s.seqNo[index], source})
	s.changed()
}

func (s *standIn) hit(index, id string) object {
	r, found := s.newest(index, id)
	if !found {
		return object{"found": false}
	}
	return object{"found": true, "_index": index, "_id": id, "_seq_no": r.seqNo, "_primary_term": 1, "_source": r.source}
}

func (s *standIn) RoundTrip(r *http.Request) (*http.Response, error) {
	s.requests++
	var body []object
	for d := json.NewDecoder(r.Body); d.More(); {
		body = append(body, nil)
		if err := d.Decode(&body[len(body)-1]); err != nil {
			return nil, err
		}
	}
	path := strings.Split(r.URL.Path[1:], "/")
	call := r.Method + " " + path[len(path)-1]
	status := s.fault(call, path[0], "")
	var answer any
	if status == 0 || status == http.StatusGatewayTimeout {
		answer = s.answer(call, path[0], body)
	}
	w := httptest.NewRecorder()
	if status != 0 {
		w.WriteHeader(status)
	}
	err := json.NewEncoder(w).Encode(answer)
	return w.Result(), err
}

func (s *standIn) answer(call, index string, body []object) any {
	switch call {
	case "GET _mapping":
		return object{index: object{}}
	case "GET docs":
		primary := object{"routing": object{"primary": true}, "seq_no": object{"global_checkpoint": s.seqNo[index]}}
		return object{"_shards": object{}, "indices": object{index: object{"shards": object{"0": []any{primary}}}}}
	case "GET " + statusID:
		return s.hit(index, statusID)
	case "PUT " + statusID:
		s.put(index, statusID, body[0])
	case "POST _refresh":
		for id, versions := range s.docs[index] {
			s.docs[index][id] = versions[len(versions)-1:]
		}
	case "POST _search": // the sync process refreshes first, and tolerates too many hits
		var hits []any
		for _, id := range slices.Sorted(maps.Keys(s.docs[index])) {
			hits = append(hits, s.hit(index, id))
		}
		return object{"hits": object{"hits": hits, "total": object{"value": len(hits)}}}
	case "POST _mget":
		return s.get(body[0]["docs"].([]any))
	case "POST _bulk":
		items := make([]any, len(body)/2)
		for _, i := range s.random.Perm(len(items)) {
			items[i] = object{"update": object{"status": s.update(body[2*i]["update"].(object), body[2*i+1])}}
		}
		return object{"items": items}
	}
	return object{}
}

func (s *standIn) get(wanted []any) object {
	var docs []any
	for _, d := range wanted {
		index := d.(object)["_index"].(string)
		id := d.(object)["_id"].(string)
		if s.fault("get", index, id) != 0 {
			docs = append(docs, object{"error": object{"type": "no_shard_available_action_exception"}})
		} else {
			docs = append(docs, s.hit(index, id))
		}
	}
	return object{"docs": docs}
}

func (s *standIn) update(target, body object) int {
	index := target["_index"].(string)
	id := target["_id"].(string)
	status := s.fault("update", index, id)
	old, found := s.newest(index, id)
	switch {
	case status != 0 && status != http.StatusGatewayTimeout:
		return status
	case !found && body["doc_as_upsert"] != true:
		return http.StatusNotFound
	case target["if_seq_no"] != nil && target["if_seq_no"] != old.seqNo:
		return http.StatusConflict
	}
	source := object{}
	maps.Copy(source, old.source)
	maps.Copy(source, body["doc"].(object))
	s.written[index]++
	s.put(index, id, source)
	return max(status, http.StatusOK)
}

// matches evaluates a printed filter on a document. lookup returns the source of a subject.
func matches(query any, doc object, lookup func(id string) object) bool {
	list := func(v any) []any {
		all, _ := v.([]any)
		return all
	}
	clause := query.(object)
	if b, ok := clause["bool"].(object); ok {
		holds := func(q any) bool { return matches(q, doc, lookup) }
		return (b["should"] == nil || slices.ContainsFunc(list(b["should"]), holds)) && (b["filter"] == nil || holds(b["filter"])) && !holds(b["must_not"])
	}
	term, _ := clause["term"].(object)
	for field, value := range term {
		return slices.Contains(list(doc[field]), value)
	}
	terms, _ := clause["terms"].(object)
	for field, value := range terms {
		from := value.(object)
		names := list(lookup(from["id"].(string))[from["path"].(string)])
		return slices.ContainsFunc(names, func(name any) bool { return slices.Contains(list(doc[field]), name) })
	}
	return false // the script matches only invalid ids
}
