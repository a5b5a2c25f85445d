package releases

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/testenv/shapes"
)

// scenario is work for a new pair of servers.
type scenario struct {
	family, variant string
	flags           []string // of both servers
	held            bool     // whether both stay at the release's cluster version
	// actors are the names of the servers' keys. The first makes the requests that name no other.
	actors []string
	// pooled is for worlds so small that the benchmark takes each as one round.
	pooled bool
	// unmeasured is for work that the benchmark omits, because it repeats the operations of
	// another scenario.
	unmeasured bool
	// clustered is for work that starts a cluster for each side in turn.
	clustered bool
	work      func(*run)
}

func (s scenario) name() string { return s.family + "/" + s.variant }

func unmeasured(s scenario) scenario {
	s.unmeasured = true
	return s
}

// scenarios lists all the work.
func scenarios(t testing.TB) []scenario {
	list := slices.Concat(worldScenarios(t), bystanderScenarios(), editScenarios())
	return append(list,
		scenario{family: "stores", variant: "openfga", work: openFGAWork},
		scenario{family: "limits", variant: "default", work: defaultLimits().work},
		scenario{family: "limits", variant: "held", held: true, unmeasured: true, work: defaultLimits().work},
		scenario{family: "limits", variant: "scaled", flags: scaledLimits().flags(), unmeasured: true, work: scaledLimits().work},
		scenario{family: "sizes", variant: "default", work: commonSizes},
		scenario{family: "sizes", variant: "held", held: true, unmeasured: true, work: commonSizes},
		scenario{family: "sizes", variant: "hundred-thousand", work: largeSize},
		scenario{family: "sizes", variant: "largest", unmeasured: true, work: largestSizes},
		portalScenario("imports", importWork),
		portalScenario("scim", scimWork),
		portalScenario("sharing", sharingWork),
		portalScenario("removals", removalWork),
		portalScenario("random", randomPortalWork),
		portalScenario("large", largePortalWork),
		unmeasured(portalScenario("returns", returnWork)),
	)
}

// shortScenarios are those that `go test -short` performs: one or more of each family.
func shortScenarios() []string {
	return []string{
		"examples/portal", "random/1", "tenants/conditional", "tenants/held", "stores/openfga", "limits/scaled",
		"portal/scim", "portal/sharing", "bystanders/import", "bystanders/first-ban", "bystanders/leader-transfer",
		"edits/import", "edits/replace", "edits/delete", "edits/delete-object", "edits/move",
		"edits/undo", "edits/undo-conflicts", "edits/undo-commands",
	}
}

// worldScenarios do the everyday work, each on one world.
func worldScenarios(t testing.TB) []scenario {
	var list []scenario
	add := func(s scenario, generate func(*run) *world) {
		turn := len(list)
		s.work = func(r *run) { everyday{run: r, world: generate(r), turn: turn}.work() }
		list = append(list, s)
	}

	files, err := filepath.Glob(filepath.Join(repository, "examples", "models", "*.yaml"))
	if err != nil || len(files) == 0 {
		t.Fatalf("found no example models: %v", err)
	}
	for _, file := range files {
		variant := strings.TrimSuffix(filepath.Base(file), ".yaml")
		add(scenario{family: "examples", variant: variant, pooled: true}, func(r *run) *world { return exampleWorld(r.t, file) })
	}
	add(scenario{family: "examples", variant: "portal", pooled: true}, func(r *run) *world { return portalWorld(r.t) })

	for i := range 6 {
		add(scenario{family: "random", variant: fmt.Sprint(i + 1), unmeasured: true}, func(r *run) *world { return randomWorld(r.Rand) })
	}
	for _, name := range shapes.Names() {
		add(scenario{family: "shapes", variant: name}, func(*run) *world { return shapeWorld(name) })
	}

	for _, c := range []struct {
		variant  string
		features features
	}{
		{"plain", 0},
		{"inherited-bans", inheritedBans},
		{"banned-groups", bannedGroups},
		{"guard", tenantGuard},
		{"conditional", wildcards | caveats | expirations},
	} {
		add(scenario{family: "tenants", variant: c.variant}, func(r *run) *world { return tenantWorld(r.Rand, c.features, 2000) })
	}
	add(scenario{family: "tenants", variant: "held", held: true}, func(r *run) *world {
		return tenantWorld(r.Rand, features(r.UintN(uint(allFeatures)+1)), 500)
	})
	add(scenario{family: "tenants", variant: "all"}, func(r *run) *world { return tenantWorld(r.Rand, allFeatures, 10_000) })
	return list
}
