package e2e

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	"github.com/pemba-authz/pemba/server"
)

// TestCorpus runs testdata/*.txt. A line is "COMMAND => RESULT", where … in the result stands
// for any text. A line without a result must succeed.
//
//	store                        begins a new store
//	model, and indented lines    writes a model; ";" is a line break
//	page A; B                    writes a model with user, team and a type page with these relations
//	write [ignore] T -T          writes and deletes tuples
//	check|objects|users T        asks, with any of +CONTEXTUAL {CONTEXT} and ^N for the Nth model
//	read T, changes [TYPE]       lists, in pages of two
//	METHOD PATH [BODY]           over HTTP; $S is the path of the store, $M the id of the last model
//
// «N TEXT» is that text N times, with its number in place of %.
func TestCorpus(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("no files: %v", err)
	}
	n := start(t, server.Config{})
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			text, err := os.ReadFile(file)
			must(t, err)
			s := &script{node: n, t: t}
			for line := range strings.Lines(strings.ReplaceAll(string(text), "\n ", "; ")) {
				if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
					continue
				}
				command, want, _ := strings.Cut(line, " => ")
				got := s.run(repeated(command))
				pattern := strings.ReplaceAll(regexp.QuoteMeta(cmp.Or(want, "ok")), "…", ".*")
				if !regexp.MustCompile("(?s)^"+pattern+"$").MatchString(got) || strings.Contains(got, "~") {
					t.Errorf("%s\n got %.600s", line, got)
				}
			}
		})
	}
}

func repeated(text string) string {
	return regexp.MustCompile(`«[^»]*»`).ReplaceAllStringFunc(text, func(match string) string {
		count, part, _ := strings.Cut(strings.Trim(match, "«»"), " ")
		n, _ := strconv.Atoi(count)
		var b strings.Builder
		for i := range n {
			b.WriteString(strings.ReplaceAll(strings.ReplaceAll(part, "%+", strconv.Itoa(i+1)), "%", strconv.Itoa(i)))
		}
		return b.String()
	})
}

type script struct {
	*node
	t      *testing.T
	store  string
	models []string
}

func (s *script) run(command string) string {
	verb := regexp.MustCompile(`^\w+`).FindString(command)
	rest := strings.TrimSpace(command[len(verb):])
	result, err := []string{"ok"}, error(nil)
	switch verb {
	case "store":
		s.store, s.models = s.newStore(s.t, ""), []string{""}
	case "page":
		rest = "type user;type team; relations; define member: [user];type page; relations; define " + strings.ReplaceAll(rest, "; ", "; define ")
		fallthrough
	case "model":
		var id string
		if id, err = s.writeModel(s.t.Context(), s.store, parseModel(s.t, strings.ReplaceAll(rest, ";", "\n"))); err == nil {
			s.models = append(s.models, id)
		}
	case "write":
		err = s.write(strings.Fields(rest))
	case "check", "objects", "users":
		result, err = s.ask(verb, strings.Fields(rest))
	case "read":
		result, err = s.read(tuple(s.t, rest))
	case "changes":
		result, err = s.changes(rest)
	default:
		return s.http(verb, rest)
	}
	if st := status.Convert(err); err != nil {
		return cmp.Or(fga.ErrorCode_name[int32(st.Code())], fga.NotFoundErrorCode_name[int32(st.Code())], fga.InternalErrorCode_name[int32(st.Code())], st.Code().String()) + ": " + st.Message()
	}
	return cmp.Or(strings.Join(result, " "), "nothing")
}

// http returns the status and each line of the body, with sorted keys.
func (s *script) http(method, rest string) string {
	path, body, _ := strings.Cut(strings.NewReplacer("$S", "/stores/"+s.store, "$I", s.store, "$M", s.models[len(s.models)-1]).Replace(rest), " ")
	resp, text := s.request(s.t, method, path, body)
	result := strconv.Itoa(resp.StatusCode)
	for line := range strings.Lines(text) {
		var value any
		must(s.t, json.Unmarshal([]byte(line), &value))
		sorted, err := json.Marshal(value)
		must(s.t, err)
		result += " " + string(sorted)
	}
	return result
}

func (s *script) write(words []string) error {
	r, mode := &fga.WriteRequest{StoreId: s.store}, ""
	for _, word := range words {
		switch k := tuple(s.t, strings.TrimPrefix(word, "-")); {
		case word == "ignore":
			mode = word
		case word[0] == '-':
			key := &fga.TupleKeyWithoutCondition{Object: k.GetObject(), Relation: k.GetRelation(), User: k.GetUser()}
			r.Deletes = &fga.WriteRequestDeletes{OnMissing: mode, TupleKeys: append(r.GetDeletes().GetTupleKeys(), key)}
		default:
			r.Writes = &fga.WriteRequestWrites{OnDuplicate: mode, TupleKeys: append(r.GetWrites().GetTupleKeys(), k)}
		}
	}
	_, err := s.Write(s.t.Context(), r)
	return err
}

func (s *script) ask(verb string, words []string) (found []string, err error) {
	k, contextual, modelID := checkKey(s.t, words[0]), &fga.ContextualTupleKeys{}, ""
	var given *structpb.Struct
	for _, word := range words[1:] {
		switch word[0] {
		case '+':
			contextual.TupleKeys = append(contextual.TupleKeys, tuple(s.t, word[1:]))
		case '^':
			modelID = s.models[word[1]-'0']
		default:
			given = values(s.t, word)
		}
	}
	switch verb {
	case "check":
		r, err := s.Check(s.t.Context(), &fga.CheckRequest{StoreId: s.store, AuthorizationModelId: modelID, TupleKey: k, ContextualTuples: contextual, Context: given})
		return []string{fmt.Sprint(r.GetAllowed())}, err
	case "objects":
		r, err := s.ListObjects(s.t.Context(), &fga.ListObjectsRequest{
			StoreId: s.store, AuthorizationModelId: modelID, Type: k.GetObject(), Relation: k.GetRelation(), User: k.GetUser(), ContextualTuples: contextual, Context: given,
		})
		return r.GetObjects(), err
	}
	object, filter := &fga.Object{}, &fga.UserTypeFilter{}
	object.Type, object.Id, _ = strings.Cut(k.GetObject(), ":")
	filter.Type, filter.Relation, _ = strings.Cut(k.GetUser(), "#")
	r, err := s.ListUsers(s.t.Context(), &fga.ListUsersRequest{
		StoreId: s.store, AuthorizationModelId: modelID, Object: object, Relation: k.GetRelation(), UserFilters: []*fga.UserTypeFilter{filter},
		ContextualTuples: contextual.GetTupleKeys(), Context: given,
	})
	for _, u := range r.GetUsers() {
		switch u := u.GetUser().(type) {
		case *fga.User_Object:
			found = append(found, u.Object.GetType()+":"+u.Object.GetId())
		case *fga.User_Userset:
			found = append(found, u.Userset.GetType()+":"+u.Userset.GetId()+"#"+u.Userset.GetRelation())
		case *fga.User_Wildcard:
			found = append(found, u.Wildcard.GetType()+":*")
		}
	}
	return found, err
}

func (s *script) text(k *fga.TupleKey) string {
	if k.GetCondition() == nil {
		return fgamodel.KeyText(k)
	}
	context, err := json.Marshal(k.GetCondition().GetContext().AsMap())
	must(s.t, err)
	return fgamodel.KeyText(k) + "?" + k.GetCondition().GetName() + string(context)
}

func (s *script) read(k *fga.TupleKey) (found []string, err error) {
	r := &fga.ReadRequest{StoreId: s.store, PageSize: wrapperspb.Int32(2), TupleKey: &fga.ReadRequestTupleKey{Object: k.GetObject(), Relation: k.GetRelation(), User: k.GetUser()}}
	for {
		page, err := s.Read(s.t.Context(), r)
		for _, t := range page.GetTuples() {
			found = append(found, s.text(t.GetKey()))
		}
		if r.ContinuationToken = page.GetContinuationToken(); r.ContinuationToken == "" {
			return found, err
		}
	}
}

func (s *script) changes(typeName string) (found []string, err error) {
	r := &fga.ReadChangesRequest{StoreId: s.store, Type: typeName, PageSize: wrapperspb.Int32(2)}
	for {
		page, err := s.ReadChanges(s.t.Context(), r)
		for _, c := range page.GetChanges() {
			found = append(found, strings.Repeat("-", int(c.GetOperation()))+s.text(c.GetTupleKey()))
		}
		if err != nil || page.GetContinuationToken() == r.ContinuationToken {
			return found, err
		}
		r.ContinuationToken = page.GetContinuationToken()
	}
}
