package opscmd

import (
	"fmt"
	"slices"

	"github.com/pemba-authz/pemba/internal/plural"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// countVoters returns how many members vote, and how many of those answer.
func countVoters(s *pembav1.StatusResponse) (all, answer int) {
	for _, m := range s.GetMembers() {
		if !m.GetVoter() {
			continue
		}
		all++
		if m.GetReachable() && !m.GetStopped() {
			answer++
		}
	}
	return all, answer
}

// quorumText says how many voters must agree, and what their number bears.
func quorumText(s *pembav1.StatusResponse) string {
	voters, answer := countVoters(s)
	text := fmt.Sprintf("%d of %s; ", s.GetQuorum(), plural.Count(voters, "voter"))
	switch n := s.GetFailureTolerance(); {
	case answer < int(s.GetQuorum()) && slices.ContainsFunc(s.GetMembers(), voterStopped):
		return text + fmt.Sprintf("IT IS LOST: %d in service, and nothing can be written; see below why a voter has stopped", answer)
	case answer < int(s.GetQuorum()):
		return text + fmt.Sprintf("IT IS LOST: %s, and nothing can be written", answering(answer))
	case s.GetLeader() == "":
		return text + fmt.Sprintf("%s and there is NO LEADER: nothing can be written until one is elected", answering(answer))
	case len(s.GetMembers()) == 1:
		return text + "single-node cluster: no fault tolerance"
	case slices.ContainsFunc(s.GetMembers(), voterCannotReconnect):
		return text + "DO NOT RESTART ANY MEMBER until the expired peer certificates are renewed"
	case n == 0:
		return text + "NO MORE MAY BE LOST"
	default:
		return text + fmt.Sprintf("%d more may be lost", n)
	}
}

func voterStopped(m *pembav1.Member) bool { return m.GetVoter() && m.GetStopped() }

func answering(voters int) string {
	switch voters {
	case 0:
		return "none answers"
	case 1:
		return "only 1 answers"
	}
	return fmt.Sprintf("%d answer", voters)
}
