package replica

import "testing"

// TestPilotOfBefore checks that the versions of members that have left do not
// affect the version that all current members support.
func TestPilotOfBefore(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		g.found(3)
		leader := g.leader()
		for _, missing := range []int{1, 0} {
			c := leader.survey.askMembers(t.Context(), nil)
			c.Version = 0 // the oldest version
			c.Members = c.Members[missing:]
			before := leader.node.raft.LastIndex()
			if err := leader.autopilot.changeMembers(c, autopilotPolicy{}); err != nil {
				t.Fatal(err)
			}
			if acted := leader.node.raft.LastIndex() > before; acted != (missing == 0) {
				t.Errorf("with %d members missing it acted: %v", missing, acted)
			}
		}
	})
}
