package clustercmd

import (
	"fmt"
	"slices"

	"github.com/pemba-authz/pemba/internal/lib/humanize"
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
	text := fmt.Sprintf("%d of %s; ", s.GetQuorum(), humanize.Count(voters, "voter"))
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

// quorumAtRisk reports whether the loss of one more voter would stop writes. A single voter
// does not count, because it was never meant to tolerate a failure.
func quorumAtRisk(s *pembav1.StatusResponse) bool {
	voters, _ := countVoters(s)
	return voters > 1 && s.GetFailureTolerance() == 0
}

// promotionLines name the members that await their vote, and what delays it.
func promotionLines(s *pembav1.StatusResponse) []string {
	var lines []string
	for _, m := range sortedMembers(s.GetMembers()) {
		if !m.GetAwaitsVote() {
			continue
		}
		when := "once it has been healthy for " + s.GetAutopilot().GetStabilization().AsDuration().String()
		if m.GetNearlyFull() {
			when = "once its disk has enough free space"
		}
		lines = append(lines, fmt.Sprintf("warning  %s has no vote yet, and is promoted %s; wait for that before you stop a voter", memberName(m), when))
	}
	return lines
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
