package planted

// bugs are all in one build, because each build is slow. plantedBug is the value of Env.
// The text that a bug replaces must occur exactly once.
var bugs = []Patch{
	{ // the walk forgets the right side of an exclusion
		"engine", `if err != nil || base.most == no {`,
		`if err != nil || base.most == no || plantedBug == "lost_exclusion" {`,
	},
	{ // the walk remembers a denial that only holds because it cut a cycle
		"engine", `case v.low < known.place:`,
		`case v.low < known.place && (plantedBug != "cut_denial" || v.most != no):`,
	},
	{ // changes do not follow arrows upwards
		"engine", `if u.kind != schema.Arrow || len(readers) == 0 {`,
		`if u.kind != schema.Arrow || len(readers) == 0 || plantedBug == "sets_arrows" {`,
	},
	{ // changes of a group do not reach the groups that it is a member of
		"engine", `if !k.decides && (!u.closed || len(k.readers) == 0) {
		return nil`,
		`if !k.decides && (!u.closed || len(k.readers) == 0) || u.kind == schema.Userset && plantedBug == "sets_groups" {
		return nil`,
	},
	{ // the members before the change are ignored
		"engine", `for _, s := range c.plan.subjects {`,
		`if r == c.before && plantedBug == "sets_before" {
				continue
			}
			for _, s := range c.plan.subjects {`,
	},
	{ // a change that makes an operator matter goes unnoticed
		"engine", `case reshapes:`,
		`case reshapes && plantedBug != "sets_operators":`,
	},
	{ // a derived set keeps its rows after it has lost its last user
		"engine", `if usedElsewhere {`,
		`if usedElsewhere || used.before && plantedBug == "derived_rows_stay" {`,
	},
	{ // a changed guard does not reach the subjects that a guarded set names
		"engine", `maps.Copy(changed, who.some)`,
		`if plantedBug != "derived_named" {
			maps.Copy(changed, who.some)
		}`,
	},
	{ // the index lacks new derived sets
		"engine", `known != nil && exists {`,
		`known != nil && exists && plantedBug != "derived_index" {`,
	},
	{ // a race applies the guard of its first object to all
		"engine", `case !slices.ContainsFunc(rest, differs):`,
		`case !slices.ContainsFunc(rest, differs) || plantedBug == "race_guards":`,
	},
	{ // creating or deleting an object changes nothing
		"engine", `if !d.plan.kinds[r.Index].bare {`,
		`if !d.plan.kinds[r.Index].bare || plantedBug == "sets_objects" {`,
	},
	{ // changes of other objects do not reach members that are computed one by one
		"engine", `range m.through {
			if resolved {`,
		`range m.through {
			if resolved && plantedBug != "sets_resolved" {`,
	},
	{ // a set that is resolved only since a change is not kept for later changes
		"engine", `if k == nil || k.many {`,
		`if k == nil || k.many || r.complete && plantedBug == "sets_kept" {`,
	},
	{ // a caveat that cannot be evaluated fails the check even where the answer does not need it
		"engine", `if w.engine.Strict {
			return value{}, failed.failed`,
		`if w.engine.Strict || plantedBug == "caveat_error" {
			return value{}, failed.failed`,
	},
	{ // the walk combines conditional answers with AND and OR swapped
		"engine", `return value{
		standing: standing{both(a.truth, b.truth), both(a.most, b.most), min(a.low, b.low)},`,
		`if plantedBug == "caveat_and_or" && (a.truth == conditional || b.truth == conditional) {
		return value{standing: standing{max(a.truth, b.truth), max(a.most, b.most), min(a.low, b.low)}, until: never}
	}
	return value{
		standing: standing{both(a.truth, b.truth), both(a.most, b.most), min(a.low, b.low)},`,
	},
	{ // the graph keeps deleted relationships
		"internal/store", `c.after, !c.has)`,
		`c.after, !c.has && plantedBug != "stale_cache")`,
	},
	{ // the delta ignores a new trait of an edge of the base
		"internal/graph", `row.baseTrait(position) == c.Trait:`,
		`(row.baseTrait(position) == c.Trait || plantedBug == "delta_trait"):`,
	},
	{ // the delta keeps an edge that was added and deleted
		"internal/graph", `&& old[0].to == e.to {`,
		`&& old[0].to == e.to && (plantedBug != "delta_revert" || e.effect != reverts) {`,
	},
	{ // a merge misnumbers the node after an added or removed one
		"internal/graph", `for m.shifts[i+1].from <= n {`,
		`for m.shifts[i+1].from <= n && (plantedBug != "merge_shift" || m.shifts[i+1].from < n) {`,
	},
	{ // a merge loses the last writes before its end
		"internal/store", `if err := cmp.Or(ctx.Err(), apply(`,
		`if plantedBug == "lost_backlog" {
		x.backlog.revisions = nil
	}
	if err := cmp.Or(ctx.Err(), apply(`,
	},
	{ // revisions are undone in the wrong order
		"internal/store", `slices.Reverse(undo)`,
		`if plantedBug != "rewind_order" {
		slices.Reverse(undo)
	}`,
	},
	{ // the graph file of another history is used
		"internal/store", `&& hash == at.Hash`,
		`&& (hash == at.Hash || plantedBug == "foreign_file")`,
	},
	{ // a damaged graph file is used
		"internal/graph", `if sum != binary.`,
		`if plantedBug != "damaged_file" && sum != binary.`,
	},
	{ // a graph file is used although the log leads to another state
		"internal/store", `&& at != newest.file.start {`,
		`&& at != newest.file.start && plantedBug != "diverged_file" {`,
	},
	{ // a compaction that lost tables is accepted
		"internal/store", `if made != announced {`,
		`if made != announced && plantedBug != "lost_table" {`,
	},
	{ // the recomputed state hash is not compared
		"internal/store", `if v.got.hash != v.want.hash {`,
		`if v.got.hash != v.want.hash && plantedBug != "blind_verify" {`,
	},
	{ // a member continues although its cluster has a newer history
		"internal/replica", `if !theirs.Replaces(ours) {`,
		`if plantedBug == "two_histories" || !theirs.Replaces(ours) {`,
	},
	{ // nothing notices that the disk hangs
		"internal/replica", `r.disk.Check(r.config.DiskStall)
	r.elections.pace()`,
		`if plantedBug == "deaf_disk" {
		return
	}
	r.disk.Check(r.config.DiskStall)
	r.elections.pace()`,
	},
	{ // fully consistent reads return the local state
		"internal/replica", `if b.node.only() { // nothing to wait for, so no timer is needed`,
		`if plantedBug == "read_stale" {
		return b.head(), nil
	}
	if b.node.only() { // nothing to wait for, so no timer is needed`,
	},
	{ // a member continues although its cluster has a newer history
		"internal/replica", `if f.config.Closed() || (old != nil && old.GetHistory().GetEpoch() >= c.GetHistory().GetEpoch()) {`,
		`if plantedBug == "two_histories" || f.config.Closed() || (old != nil && old.GetHistory().GetEpoch() >= c.GetHistory().GetEpoch()) {`,
	},
	{ // some entries are acknowledged but not applied; the first ones, which set a test up, are spared
		"internal/replica", `if err == nil {
		a, err = m.applyNew(store.Revision(l.Index), c, l.Data)`,
		`if err == nil && plantedBug == "lost_entry" && l.Index > 30 && len(c.tx.Updates) > 0 && time.Now().UnixNano()%64 == 0 {
		return &applied{outcome: store.Outcome{Revision: m.store.Head()}}
	}
	if err == nil {
		a, err = m.applyNew(store.Revision(l.Index), c, l.Data)`,
	},
	{ // a repeated retry key is applied again
		"internal/replica", `if old := m.state.retries.find(c.key); old != nil {`,
		`if old := m.state.retries.find(c.key); old != nil && plantedBug != "lost_retry" {`,
	},
	{ // some reads return a state from before the head
		"internal/replica", `if reader, ok := ctx.Value(ReaderKey{}).(Reader); ok {`,
		`if plantedBug == "old_snapshot" && c.Mode == MinimizeLatency {
		return r.SnapshotAt(r.Head() - min(r.Head()-1, store.Revision(time.Now().UnixNano()%8)))
	}
	if reader, ok := ctx.Value(ReaderKey{}).(Reader); ok {`,
	},
	{ // the age of the state that a reader gets is ignored
		"internal/replica", `if most <= 0 || age <= most {`,
		`if most <= 0 || age <= most || plantedBug == "any_age" {`,
	},
	{ // a watch that continues from a cursor skips the revision after it
		"internal/service/spicedb", `w.sent = snap.Revision()`,
		`w.sent = snap.Revision()
	if plantedBug == "watch_gap" && cursor != nil && w.sent < w.Replica.Head() {
		w.sent++
	}`,
	},
	{ // non-voters confirm the leader of a fully consistent read
		"internal/replica", `if s.Suffrage != raft.Voter {
			continue
		}
		voters++`,
		`if s.Suffrage != raft.Voter && plantedBug != "read_non_voters" {
			continue
		}
		voters++`,
	},
	{ // a fully consistent read does not wait until the leader has applied what is committed
		"internal/replica", `if err == nil && level == allVisible {`,
		`if err == nil && level == allVisible && plantedBug != "read_unapplied" {`,
	},
	{ // a default read returns the local state
		"internal/replica", `err = r.reads.catchUp(ctx, allAcknowledged)`,
		`if plantedBug != "default_stale" {
			err = r.reads.catchUp(ctx, allAcknowledged)
		}`,
	},
	{ // a write that proposes nothing succeeds before the leader has applied what it found
		"internal/replica", `if receipt.isApplied() {`,
		`if receipt.isApplied() || plantedBug == "write_unconfirmed" {`,
	},
	{ // an import streams touches that change a caveat or an expiration
		"internal/backend/largechange", `len(bulk.KindsWithTraits(schemas...)) == 0`,
		`(len(bulk.KindsWithTraits(schemas...)) == 0 || plantedBug == "streamed_traits")`,
	},
	{ // a change continues after its suspension was ended
		"internal/backend/largechange", `!state.Covers(plan.Suspended)`,
		`!state.Covers(plan.Suspended) && plantedBug != "ended_suspension"`,
	},
	{ // an import may write what the portal manages
		"internal/backend", `, (*admission).checkReserved}`,
		` ^ map[string]Writer{"import_reserved": ByImport}[plantedBug], (*admission).checkReserved}`,
	},
	{ // an import may write the documents of OpenFGA stores
		"internal/backend", `, (*admission).checkStoreDocuments}`,
		` ^ map[string]Writer{"import_stores": ByImport}[plantedBug], (*admission).checkStoreDocuments}`,
	},
	{ // the client does not retry after a rate limit
		"client", `retry.RequestedPause(err) > 0`,
		`retry.RequestedPause(err) > 0 && plantedBug != "rate_limit_final"`,
	},
	{ // the client stays with a member that has exceeded a deadline
		"client", `status.Code(err) == codes.DeadlineExceeded`,
		`status.Code(err) == codes.DeadlineExceeded && plantedBug != "deadline_stays"`,
	},
	{ // a restore does not read its directory back
		"cmd/pemba/internal/backupcmd", `return compareDirectory(`,
		`if plantedBug == "restore_unverified" {
		return nil
	}
	return compareDirectory(`,
	},
	{ // a member that installs a snapshot keeps its old idempotency table
		"internal/replica", `if err := m.store.Load(`,
		`if plantedBug == "install_old_keys" {
		s.retries = m.state.retries
	}
	if err := m.store.Load(`,
	},
	{ // a member that installs a snapshot does not sign or verify cursors
		"internal/replica", `m.publish(s)`,
		`if plantedBug != "install_unsigned" {
		m.publish(s)
	}`,
	},
	{ // a restarted member does not sign or verify cursors
		"internal/replica", `m.index.Store(at.index)`,
		`m.index.Store(at.index)
	if plantedBug == "restart_unsigned" {
		m.secret.Store(nil)
	}`,
	},
	{ // paginated deletes resume at their positions in the database that a snapshot replaced
		"internal/store", `d.loads = old.loads + 1`,
		`d.loads = old.loads + 1
	if plantedBug == "install_old_sweeps" {
		kept := s.deleteCursors
		defer func() { s.deleteCursors = kept }()
	}`,
	},
	{ // results that depend on contextual relationships reach other requests
		"internal/graph", `func (*overlay) Cache(uint64, any, int64) {}`,
		`func (o *overlay) Cache(key uint64, value any, bytes int64) {
	if plantedBug == "overlay_cached" {
		o.shared.Cache(key, value, bytes)
	}
}`,
	},
	{ // the writes of a batch without a response are reported as not applied
		"internal/replica", `unreachable(r.ctx, err, true)`,
		`unreachable(r.ctx, err, plantedBug != "batch_not_applied")`,
	},
	{ // the vote on the journal's second page is lost
		"internal/replica/internal/raftlog", `if compareVotes(newest, stored) <= 0 {`,
		`if plantedBug == "vote_page_ignored" {
		newest = decodeVote(journal[:journalPage])
	}
	if compareVotes(newest, stored) <= 0 {`,
	},
	{ // entries are stored before their term
		"internal/replica", `votes.Log(`,
		`func(logs raft.LogStore) raft.LogStore {
			if plantedBug == "term_unsaved" {
				return logs
			}
			return votes.Log(logs)
		}(`,
	},
	{ // a removal from a group ignores the roles of the enclosing groups
		"internal/portal", `above, err := r.routesAbove(subject(on, "member"))`,
		`above, err := r.routesAbove(subject(on, "member"))
	if err == nil && plantedBug == "enclosing_groups" {
		above = above[:1]
	}`,
	},
}
