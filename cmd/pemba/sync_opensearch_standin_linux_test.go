package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
)

type object = map[string]any

// searchServer stands in for OpenSearch, with one shard per index: real-time reads, searches
// that see what was refreshed, sequence numbers and conditional updates. searchGate adds the
// failures. TestRealOpenSearch runs the same scenarios against the real server.
type searchServer struct {
	mu      sync.Mutex
	indexes map[string]*searchIndex
	scrolls map[string][]any // pages that are still to come
}

type searchIndex struct {
	name          string
	seqNo         float64
	properties    object
	source        any               // of the mapping
	docs, visible map[string]object // by id
}

func newSearchServer() *searchServer {
	return &searchServer{indexes: map[string]*searchIndex{}, scrolls: map[string][]any{}}
}

// put stores a document, with its metadata as fields.
func (x *searchIndex) put(id string, doc object) {
	x.seqNo++
	doc["_index"], doc["_id"], doc["_seq_no"] = x.name, id, x.seqNo
	x.docs[id] = doc
}

func searchHit(doc, source object) object {
	if doc == nil {
		return object{"found": false}
	}
	return object{"found": true, "_index": doc["_index"], "_id": doc["_id"], "_seq_no": doc["_seq_no"], "_primary_term": 1, "_source": source}
}

// refusal is an answer with an error.
type refusal struct {
	status int
	kind   string
}

func (s *searchServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if user, password, _ := r.BasicAuth(); user != "app" || password != "secret" {
		http.Error(w, "Unauthorized", http.StatusUnauthorized)
		return
	}
	var body []object
	for d := json.NewDecoder(r.Body); ; {
		var line object
		if err := d.Decode(&line); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		body = append(body, line)
	}
	path := strings.Split(strings.Trim(r.URL.Path, "/"), "/")
	answer := s.answer(r.Method+" "+path[len(path)-1], path, r.URL.Query().Get("scroll") != "", append(body, nil))
	if no, ok := answer.(refusal); ok {
		w.WriteHeader(no.status)
		answer = object{"error": object{"type": no.kind, "reason": r.URL.Path}, "status": no.status}
	}
	_ = json.NewEncoder(w).Encode(answer) // the caller may be gone
}

func (s *searchServer) answer(call string, path []string, scroll bool, body []object) any {
	index := s.indexes[path[0]]
	switch {
	case call == "GET ":
		return object{"version": object{"distribution": "opensearch"}}
	case call == "POST _mget":
		return s.get(body[0]["docs"].([]any))
	case call == "POST _bulk":
		return s.bulk(body)
	case call == "POST _refresh":
		for _, name := range strings.Split(path[0], ",") {
			s.indexes[name].visible = maps.Clone(s.indexes[name].docs)
		}
		return object{}
	case call == "POST scroll", call == "DELETE scroll":
		id, _ := body[0]["scroll_id"].(string)
		return s.page(id)
	case len(path) == 1 && call == "PUT "+path[0]:
		index = &searchIndex{name: path[0], properties: object{}, docs: map[string]object{}}
		s.indexes[path[0]] = index
		body[0], _ = body[0]["mappings"].(object)
		index.source = body[0]["_source"]
	case index == nil:
		return refusal{http.StatusNotFound, "index_not_found_exception"}
	}
	switch {
	case call == "GET _mapping":
		return object{index.name: object{"mappings": object{"properties": index.properties, "_source": index.source}}}
	case call == "GET docs":
		primary := object{"routing": object{"primary": true}, "seq_no": object{"global_checkpoint": index.seqNo}}
		return object{"_shards": object{}, "indices": object{index.name: object{"shards": object{"0": []any{primary}}}}}
	case len(path) == 3 && strings.HasPrefix(call, "DELETE "):
		delete(index.docs, path[2])
	case call == "POST _search":
		return s.search(index, body[0], scroll)
	case len(path) == 3 && path[1] == "_doc" && body[0] != nil:
		index.put(path[2], body[0])
	case len(path) == 3 && path[1] == "_doc":
		if doc, ok := index.docs[path[2]]; ok {
			return searchHit(doc, doc)
		}
		return refusal{http.StatusNotFound, ""}
	default:
		properties, _ := body[0]["properties"].(object)
		maps.Copy(index.properties, properties)
	}
	return object{}
}

func (s *searchServer) get(docs []any) any {
	var found []any
	for _, d := range docs {
		doc := s.indexes[d.(object)["_index"].(string)].docs[d.(object)["_id"].(string)]
		found = append(found, searchHit(doc, fieldsOf(doc, d.(object)["_source"])))
	}
	return object{"docs": found}
}

// fieldsOf returns the fields of a document that a request names.
func fieldsOf(doc object, names any) object {
	source := object{}
	all, _ := names.([]any)
	for _, field := range all {
		if value, ok := doc[field.(string)]; ok {
			source[field.(string)] = value
		}
	}
	return source
}

func (s *searchServer) bulk(lines []object) any {
	var items []any
	for i := 0; i+1 < len(lines); i += 2 {
		at := lines[i]["update"].(object)
		index := s.indexes[at["_index"].(string)]
		docs, id := index.docs, at["_id"].(string)
		if len(id) > 512 {
			return refusal{http.StatusBadRequest, "action_request_validation_exception"}
		}
		if at["if_seq_no"] != nil && at["if_seq_no"] != docs[id]["_seq_no"] {
			items = append(items, object{"update": object{"status": http.StatusConflict, "error": object{"type": "version_conflict_engine_exception"}}})
			continue
		}
		if docs[id] == nil && lines[i+1]["doc_as_upsert"] != true {
			items = append(items, object{"update": object{"status": http.StatusNotFound, "error": object{"type": "document_missing_exception"}}})
			continue
		}
		doc := maps.Clone(docs[id])
		if doc == nil {
			doc = object{}
		}
		maps.Copy(doc, lines[i+1]["doc"].(object))
		index.put(id, doc)
		items = append(items, object{"update": object{"status": http.StatusOK}})
	}
	return object{"items": items}
}

// search returns all that match, or the first page of them.
func (s *searchServer) search(index *searchIndex, body object, scroll bool) any {
	hits := []any{}
	for _, id := range slices.Sorted(maps.Keys(index.visible)) {
		if s.matches(index, index.visible[id], body["query"]) {
			hits = append(hits, searchHit(index.visible[id], fieldsOf(index.visible[id], body["_source"])))
		}
	}
	if !scroll {
		return object{"hits": object{"hits": hits}}
	}
	id := fmt.Sprint("scroll", len(s.scrolls))
	for page := range slices.Chunk(hits, 4) {
		s.scrolls[id] = append(s.scrolls[id], page)
	}
	return s.page(id)
}

func (s *searchServer) page(id string) any {
	var hits any = []any{}
	if pages := s.scrolls[id]; len(pages) > 0 {
		hits, s.scrolls[id] = pages[0], pages[1:]
	}
	return object{"_scroll_id": id, "hits": object{"hits": hits}}
}

func (s *searchServer) matches(index *searchIndex, doc object, query any) bool {
	count := func(clauses any) (matching, all int) {
		list, ok := clauses.([]any)
		if !ok && clauses != nil {
			list = []any{clauses}
		}
		for _, q := range list {
			if s.matches(index, doc, q) {
				matching++
			}
		}
		return matching, len(list)
	}
	for kind, about := range query.(object) {
		about := about.(object)
		if kind == "function_score" { // its script matches only invalid ids, which TestRealOpenSearch covers
			return false
		}
		if kind == "bool" || kind == "match_all" {
			should, some := count(about["should"])
			filter, all := count(about["filter"])
			not, _ := count(about["must_not"])
			return (should > 0 || some == 0) && filter == all && not == 0
		}
		for field, value := range about {
			switch field {
			case "_index":
				return doc[field] == value
			case "_seq_no":
				return doc[field].(float64) > value.(object)["gt"].(float64)
			}
			names, _ := doc[field].([]any)
			wanted := []any{value}
			if lookup, ok := value.(object); ok {
				wanted, _ = s.indexes[lookup["index"].(string)].docs[lookup["id"].(string)][lookup["path"].(string)].([]any)
			}
			mapping, _ := index.properties[field].(object)
			return mapping["type"] == "keyword" && slices.ContainsFunc(wanted, func(name any) bool { return slices.Contains(names, name) })
		}
	}
	return false
}
