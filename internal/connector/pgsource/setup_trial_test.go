package pgsource

import (
	"testing"

	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/schema"
)

func TestMayBan(t *testing.T) {
	s, err := schema.Compile(`definition user {}
		definition org { relation member: user
			relation banned: user }
		definition document {
			relation org: org
			relation rival: org
			relation viewer: user
			relation blocked: org#member
			permission view = (viewer & org->member) - org->banned - rival->member - blocked
		}`, schema.Options{})
	if err != nil {
		t.Fatal(err)
	}
	for kind, want := range map[effect.Kind]bool{
		{Type: "document", Relation: "viewer", SubjectType: "user"}:                            false,
		{Type: "document", Relation: "org", SubjectType: "org"}:                                false,
		{Type: "document", Relation: "rival", SubjectType: "org"}:                              true,
		{Type: "document", Relation: "blocked", SubjectType: "org", SubjectRelation: "member"}: true,
		{Type: "org", Relation: "banned", SubjectType: "user"}:                                 true,
	} {
		if got := usageOf(s).mayBan(kind); got != want {
			t.Errorf("%v: got %t", kind, got)
		}
	}
}
