package releases

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/pemba-authz/pemba/internal/testenv"
)

const clusterSize = 3

// startCluster starts three members, and returns the leader, whose requests use an administrator's
// key. The result's other key may write. The caller must call stopCluster.
func (r *run) startCluster(p programs) (leader *side, otherKey string) {
	dir := r.t.TempDir()
	keyMaker := &side{programs: p, ctx: r.t.Context(), dir: dir}
	operator, operatorLine := r.createKey(keyMaker, "operator", "admin")
	otherKey, otherLine := r.createKey(keyMaker, "bystander", "write")
	keyFile := filepath.Join(dir, "keys")
	must(r.t, os.WriteFile(keyFile, []byte(operatorLine+"\n"+otherLine+"\n"), 0o600))

	addresses := testenv.FreeAddresses(r.t, clusterSize)
	members := make([]*side, clusterSize)
	errs := make([]error, clusterSize)
	var starting sync.WaitGroup
	for i, address := range addresses {
		starting.Go(func() {
			members[i], errs[i] = startSide(r.t.Context(), p, dir, "--node-name", fmt.Sprint("member", i), "--raft-addr", address,
				"--bootstrap-expect", fmt.Sprint(clusterSize), "--join", strings.Join(addresses, ","), "--key-file", keyFile)
		})
	}
	starting.Wait()
	must(r.t, errors.Join(errs...)) // the end of the test's context stops the others
	for _, member := range members {
		member.token = operator
	}

	testenv.Eventually(r.t, "a member leads", func() bool {
		at := slices.IndexFunc(members, (*side).leads)
		if at >= 0 {
			leader = members[at]
			leader.followers = slices.Delete(members, at, at+1)
		}
		return at >= 0
	})
	return leader, otherKey
}

func (r *run) createKey(s *side, name, role string) (key, line string) {
	output, err := s.local("key", "create", name, "--role", role)
	must(r.t, err)
	values := map[string]string{}
	for text := range strings.Lines(string(output)) {
		label, value, _ := strings.Cut(text, ":")
		values[label] = strings.TrimSpace(value)
	}
	return values["key"], values["line"]
}

func (s *side) stopCluster() {
	for _, follower := range s.followers {
		follower.stop()
	}
	s.stop()
}

// memberID returns the id of a side's own server, and that of the leader that it knows.
func (s *side) memberID() (own, leader string, err error) {
	status, err := s.post("/pemba/v1/cluster/status", object{})
	return textField(status, "node"), textField(status, "leader"), err
}

func (s *side) leads() bool {
	own, leader, err := s.memberID()
	return err == nil && leader != "" && own == leader
}

// withKey returns a way to make requests to the same server with another key.
func (s *side) withKey(token string) *side {
	other := *s
	other.token = token
	return &other
}
