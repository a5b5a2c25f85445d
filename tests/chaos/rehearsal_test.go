//go:build linux

package chaos

import (
	"flag"
	"fmt"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/faulty"
)

var rehearsedBinary = flag.String("binary", "", "the pemba that TestRehearsal runs (default: a build of this tree)")

const (
	failoverAllowance = 15 * time.Second // after a fault, in which requests may fail
	measuredTime      = 30 * time.Second // after that, in which fewer than 1% may
)

// TestRehearsal takes the deployment of docs/operate/clusters.md, made of the shipped files,
// through ordinary incidents. It finds faults between parts that are each tested alone.
//
// rehearsal_site_test.go starts the programs, rehearsal_apis_test.go has the clients,
// rehearsal_load_test.go their work, and rehearsal_copies_test.go what a revocation must reach.
// rehearsal_drill_test.go has a source, and a restored copy beside production.
func TestRehearsal(t *testing.T) {
	testenv.Long(t, "runs a whole deployment for minutes")
	r := newRehearsal(t)
	r.createData()
	r.startWatches()
	// Users keep their proxy files, so sync must notice a lost host without the proxy's help.
	r.startSync(r.patientNginx, r.main)
	syncHost := r.nodeServing("WatchRows")
	r.startSync(r.haproxy, r.store)

	r.ordinaryDay(syncHost)
	r.hostGoesSilent(syncHost)
	r.leaderLosesPeers()
	r.backupFailsDuringRestart()
	r.volumesAreReplaced()
	r.drillBesideProduction()
	r.restoreAfterTotalLoss()
	r.restoreBeforeMistake()
}

// ordinaryDay has a console sign-in and a planned failover, after which follower does not lead.
func (r *rehearsal) ordinaryDay(follower *node) {
	load := r.startLoad("an ordinary day")
	r.signIn()
	for moved := false; !moved || r.leadingNode() == follower; moved = true {
		r.must(r.transfer(r.t.Context(), 0))
	}
	load.measure(0, 10*time.Second, r.nginx, r.haproxy)
	r.expectCopies()
	r.expectQuery(fmt.Sprintf(`pemba_backup_last_success_timestamp_seconds{kind="changes"} > %d`, time.Now().Unix()))
	r.expectQuery(`absent_over_time(ALERTS{alertname=~"PembaBackup(Fails|Lags)"}[1h])`)
	r.expectQuery(`absent_over_time(ALERTS{alertstate="firing"}[1h])`)
}

// hostGoesSilent suspends a node, so that its connections neither answer nor end.
func (r *rehearsal) hostGoesSilent(n *node) {
	load := r.startLoad("a host goes silent")
	r.must(n.signal(syscall.SIGSTOP))
	load.measure(failoverAllowance, measuredTime, r.nginx, r.haproxy)
	r.expectAlerts("PembaNodeDown", "PembaMemberUnhealthy", "PembaQuorumAtRisk")
	r.expectCopies()

	r.must(n.kill())
	r.startNodes(n)
	r.expectRecovery()
}

func (r *rehearsal) leaderLosesPeers() {
	load := r.startLoad("the leader loses its peers")
	leader := r.leadingNode().number - 1
	setLinks := func(rules faulty.Rules) {
		for other := range r.nodes {
			r.must(r.links.set(leader, other, rules))
			r.must(r.links.set(other, leader, rules))
		}
	}
	setLinks(hole)
	load.measure(failoverAllowance, measuredTime, r.haproxy) // nginx cannot probe readiness
	r.expectAlerts("PembaNodeWithoutLeader", "PembaNotReady", "PembaQuorumAtRisk")
	r.expectCopies()

	setLinks(faulty.Rules{})
	r.expectRecovery()
}

func (r *rehearsal) backupFailsDuringRestart() {
	load := r.startLoad("the backup's location fails during a rolling restart")
	r.mountBackups(os.DevNull)
	r.expectAlerts("PembaBackupFails")
	failing := time.Now()
	for _, n := range r.nodes {
		r.must(n.stop(r.t.Context()))
		r.startNodes(n)
	}
	load.stop()
	// A member that takes the backup over must not count the lag from its own start.
	r.expectQuery(fmt.Sprintf("pemba_backup_lag_seconds > time() - %d and timestamp(pemba_backup_lag_seconds) > %d",
		failing.Unix()+1, time.Now().Unix()))
	r.expectAlerts("PembaBackupLags")
	r.expectCopies()

	r.mountBackups(r.path("volume"))
	r.expectRecovery()
	r.expectQuery(`absent(ALERTS{alertname="PembaBackupLags"})`)
}

// volumesAreReplaced empties one node after another. As in Kubernetes, only the readiness probe
// decides when the next one stops.
func (r *rehearsal) volumesAreReplaced() {
	load := r.startLoad("all volumes are replaced in turn")
	for _, n := range r.nodes {
		r.must(n.stop(r.t.Context()))
		r.must(n.wipe())
		r.must(n.start())
		r.expectPodReady(n)
	}
	r.run("cluster", "status", "--exit-status",
		"--endpoint", r.haproxy.address, "--ca", r.path("api", "ca.crt"), "--token", r.keys["admin"])
	load.measure(0, 5*time.Second, r.haproxy)
	r.expectCopies()
	r.expectChecks()
	r.expectRecovery()
}

func (r *rehearsal) restoreAfterTotalLoss() {
	r.t.Log("== all disks are lost")
	r.awaitRange(r.backupLocation())
	for _, n := range r.nodes {
		r.must(n.kill())
		r.must(n.wipe())
	}
	r.expectAlerts("PembaClusterDown")
	r.run("backup", "verify", r.backupLocation())
	r.run("backup", "restore", r.backupLocation(), "--data-dir", r.nodes[0].dir, "--supersede")
	r.startNodes(r.nodes...)
	r.expectRecovery()

	r.sourceMovesToRestore()
	r.watchCopies = nil // their tokens belong to the old history
	r.startLoad("the backup is restored").measure(0, 5*time.Second, r.haproxy)
	r.expectCopies()
	r.expectChecks()
}

// expectRecovery waits until the cluster can lose a node again, and its alerts have ended.
func (r *rehearsal) expectRecovery() {
	r.t.Helper()
	r.expectQuery(`count(pemba_cluster_failure_tolerance == 1) == 3`)
	r.expectQuery(`absent(ALERTS{alertname=~"Pemba(Node.*|NotReady|MemberUnhealthy|Quorum.*|Sync.*)"})`)
}
