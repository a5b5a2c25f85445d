package releases

import "maps"

// authZEN asks about a world. The prefix of the paths selects a store.
func authZEN(r *run, w *world, prefix string) {
	evaluation := func() object {
		q := w.question(r.Rand)
		return object{
			"subject":  object{"type": q.Subject.Type, "id": q.Subject.ID},
			"action":   object{"name": q.Relation},
			"resource": object{"type": q.Resource.Type, "id": q.Resource.ID},
			"context":  q.context,
		}
	}
	path := prefix + "/access/v1/"

	r.read("AuthZEN evaluation", times(10, func() action {
		request := evaluation()
		return action{encode(request), func(s *side) (any, error) { return s.post(path+"evaluation", request) }}
	})...)

	var batch []any
	for range 20 {
		batch = append(batch, evaluation())
	}
	r.read("AuthZEN evaluations", action{encode(batch), func(s *side) (any, error) {
		response, err := s.post(path+"evaluations", object{"evaluations": batch})
		return numbered(listField(response, "evaluations"), "context", "error"), err
	}})

	for _, sought := range []string{"subject", "resource", "action"} {
		r.read("AuthZEN "+sought+" search", times(2, func() action {
			request := evaluation()
			if sought == "action" {
				delete(request, sought)
			} else {
				delete(request[sought].(object), "id")
			}
			return searchInPages(path+"search/"+sought, request, 1+len(w.relationships)/20)
		})...)
	}
}

// searchInPages returns all results, and the context of the first page.
func searchInPages(path string, search object, pageSize int) action {
	return action{encode(search), func(s *side) (any, error) {
		page := object{"limit": min(pageSize, defaultLimits().page)}
		request := maps.Clone(search)
		request["page"] = page
		var context any
		results := []any{}
		for {
			response, err := s.post(path, request)
			if err != nil {
				return nil, err
			}
			if page["token"] == nil {
				context = field(response, "context")
			}
			results = append(results, listField(response, "results")...)
			page["token"] = textField(response, "page", "next_token")
			if page["token"] == "" {
				return object{"results": results, "context": context}, nil
			}
		}
	}}
}
