package e2e

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	fga "github.com/openfga/api/proto/openfga/v1"

	"github.com/pemba-authz/pemba/server"
)

// TestBatchAnswersWhereCheckDoes asks about folders with several parents, near the depth limit.
func TestBatchAnswersWhereCheckDoes(t *testing.T) {
	for _, world := range []struct{ parents, shared, order string }{
		{"01 41 61 03 57 23 26 10 63 13 52", "1", "426715"},
		{"03 46 51 42 73 20 17 05 41 52", "0", "4102"},
	} {
		var c server.Config
		c.Limits.Engine.Depth = 3
		n := start(t, c)
		tuples := []string{"folder:" + world.shared + "#view@user:other"}
		for link := range strings.FieldsSeq(world.parents) {
			tuples = append(tuples, fmt.Sprintf("folder:%c#parent@folder:%c", link[0], link[1]))
		}
		t.Run("store", func(t *testing.T) { compareBatchCheck(t, n, tuples, world.order) })
		t.Run("main schema", func(t *testing.T) { compareBulkCheck(t, n, tuples, world.order) })
	}
}

func compareBatchCheck(t *testing.T, n *node, tuples []string, folders string) {
	id := n.newStore(t, "type user\ntype folder\n relations\n  define parent: [folder]\n  define view: [user] or view from parent", tuples...)
	batch := &fga.BatchCheckRequest{StoreId: id}
	var answered []string
	for folder := range strings.SplitSeq(folders, "") {
		key := checkKey(t, "folder:"+folder+"#view@user:1")
		batch.Checks = append(batch.Checks, &fga.BatchCheckItem{CorrelationId: folder, TupleKey: key})
		if _, err := n.Check(t.Context(), &fga.CheckRequest{StoreId: id, TupleKey: key}); err == nil {
			answered = append(answered, folder)
		}
	}
	resp, err := n.BatchCheck(t.Context(), batch)
	must(t, err)
	if len(answered) == 0 {
		t.Fatal("no single check has an answer")
	}
	for _, folder := range answered {
		if got := resp.GetResult()[folder]; got.GetError() != nil || got.GetAllowed() {
			t.Errorf("folder %s: %v, but a single check denies", folder, got)
		}
	}
}

func compareBulkCheck(t *testing.T, n *node, tuples []string, folders string) {
	n.wantHTTP(t, 200, "", "/v1/schema/write",
		`{"schema":"definition user {}\ndefinition folder {\nrelation parent: folder\nrelation view: user\npermission see = view + parent->see\n}"}`)
	object := func(text string) string {
		kind, id, _ := strings.Cut(text, ":")
		return fmt.Sprintf(`{"objectType":%q,"objectId":%q}`, kind, id)
	}
	var updates []string
	for _, text := range tuples {
		k := tuple(t, text)
		updates = append(updates, fmt.Sprintf(`{"operation":"OPERATION_TOUCH","relationship":{"resource":%s,"relation":%q,"subject":{"object":%s}}}`,
			object(k.GetObject()), k.GetRelation(), object(k.GetUser())))
	}
	n.wantHTTP(t, 200, "", "/v1/relationships/write", `{"updates":[`+strings.Join(updates, ",")+`]}`)
	var items []string
	var answered []int
	for i, folder := range folders {
		items = append(items, fmt.Sprintf(`{"resource":%s,"permission":"see","subject":{"object":%s}}`, object("folder:"+string(folder)), object("user:1")))
		if resp, _ := n.request(t, "POST", "/v1/permissions/check", items[i]); resp.StatusCode == 200 {
			answered = append(answered, i)
		}
	}
	_, text := n.request(t, "POST", "/v1/permissions/checkbulk", `{"items":[`+strings.Join(items, ",")+`]}`)
	var bulk struct{ Pairs []json.RawMessage }
	must(t, json.Unmarshal([]byte(text), &bulk))
	if len(answered) == 0 || len(bulk.Pairs) != len(items) {
		t.Fatalf("%d single checks have an answer; the bulk check: %s", len(answered), text)
	}
	for _, i := range answered {
		if !strings.Contains(string(bulk.Pairs[i]), "PERMISSIONSHIP_NO_PERMISSION") {
			t.Errorf("%s, but a single check denies", bulk.Pairs[i])
		}
	}
}
