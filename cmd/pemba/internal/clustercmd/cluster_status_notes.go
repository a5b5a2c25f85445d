package clustercmd

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/pemba-authz/pemba/internal/lib/certwatch"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// holdLines say which members hold the cluster version, and whose limit came too late.
func holdLines(s *pembav1.StatusResponse) []string {
	var holders, lines []string
	for _, m := range sortedMembers(s.GetMembers()) {
		switch limit := m.GetVersionLimit(); {
		case limit == 0:
		case limit == s.GetVersion():
			holders = append(holders, memberName(m))
		case limit < s.GetVersion():
			lines = append(lines, fmt.Sprintf("warning  %s has --max-cluster-version %d, but the cluster already has version %d, which cannot be lowered", memberName(m), limit, s.GetVersion()))
		}
	}
	if len(holders) > 0 {
		lines = slices.Insert(lines, 0, fmt.Sprintf("version  held at %d by --max-cluster-version on %s", s.GetVersion(), strings.Join(holders, ", ")))
	}
	return lines
}

// certificateLines warn of certificates that have expired or will soon.
func certificateLines(members []*pembav1.Member) []string {
	var lines []string
	for _, m := range members {
		expiries := certificateExpiries(m)
		for _, kind := range slices.Sorted(maps.Keys(expiries)) {
			if warning := certwatch.Warning(kind, expiries[kind], time.Now()); warning != "" {
				lines = append(lines, fmt.Sprintf("warning  %s: %s", memberName(m), warning))
			}
		}
	}
	return lines
}

func certificateExpiries(m *pembav1.Member) map[string]time.Time {
	all := map[string]time.Time{}
	for kind, at := range m.GetCertificateExpiries() {
		all[kind] = at.AsTime()
	}
	return all
}

// certificateExpired reports whether new connections to a member fail. An expired client CA
// does not count: its file may have others.
func certificateExpired(m *pembav1.Member) bool {
	return anyExpired(m, certwatch.KindAPI, certwatch.KindPeer, certwatch.KindPeerCA)
}

// voterCannotReconnect reports whether a voter depends on its open connections to the others.
func voterCannotReconnect(m *pembav1.Member) bool {
	return m.GetVoter() && anyExpired(m, certwatch.KindPeer, certwatch.KindPeerCA)
}

func anyExpired(m *pembav1.Member, kinds ...string) bool {
	return slices.ContainsFunc(kinds, func(kind string) bool {
		at := m.GetCertificateExpiries()[kind]
		return at != nil && time.Now().After(at.AsTime())
	})
}
