// Package replica is a member of a raft group. It decides the order of writes and how
// fresh a read is.
//
// The revision of a write is its index in the log. Propose appends a command, or forwards
// it to the leader. Once a majority has stored the command, every member applies it to its
// store. It becomes the head, which readers see, only when everything is written. Snapshot
// chooses a revision that is fresh enough, and waits for it. The result of a command
// depends only on the command and on the state before it, so all members reach the same
// state. So does a member that was killed, when it applies the entries after its last
// snapshot of the log again.
//
// The package does not know who asks, what a permission is, or how requests arrive.
// Members talk to each other through a Network. A single node is a cluster of one, with
// the same code and the same promises.
//
// # Reading order
//
//   - replica.go and config.go open and close a member. node.go runs raft, and elections.go
//     paces its elections. progress.go and probe.go replace a leader that cannot serve.
//   - propose.go accepts writes, import.go large ones. forward.go sends them to the
//     leader, where service.go receives them. proposal_ids.go makes sure that a proposal which
//     is retried is applied once, retry.go does the same for requests of clients.
//     admission*.go and internal/writegate make expensive writes queue outside the log.
//   - command.go is the format of the log, machine.go applies it, and state.go is what
//     the machine keeps in memory.
//   - read*.go chooses the revision of a read, and token.go names revisions to clients.
//     staleness.go knows how old the state of this member may be.
//   - internal/raftlog is the log on disk, which log_*.go read and bound. snapshots.go has its
//     snapshots, which also update members that are too far behind.
//   - transport.go is between raft and the network. internal/raftfix works around defects
//     of hashicorp/raft.
//   - bootstrap*.go founds or joins a cluster. members*.go has the members and their state,
//     autopilot.go changes the membership automatically, and recover.go is for a cluster
//     that has lost its majority. history*.go identifies histories and stops rivals,
//     cluster_epochs.go stops members of one that was superseded.
//     fill.go completes a node that is restored from a backup.
//   - leader_tasks.go is what the leader proposes by itself. verify.go looks for damaged
//     data, and soundness.go keeps a damaged node from answering. disk.go watches for
//     writes that hang, and disk_stall.go decides whether the node then withdraws.
//
// # Deadlines
//
// A fixed deadline around work of variable size, retried unchanged, turns slowness into an
// outage. So each deadline is of one of three kinds. Add a new one to this list.
//
// It measures a lack of progress:
//
//   - Raft's requests and snapshots (peer/conn_raft.go): no bytes move for 10 s. A snapshot's
//     limit also grows with its size.
//   - Connections for calls (peer/network.go): the other end is silent for 6 s.
//   - Config.DiskStall and DiskStallExit: one write is pending. Large appends, batches and
//     snapshots are written in pieces, each of which counts by itself. A voter has as long for
//     the test write that a stalled member asks for.
//   - receiverIdle and stageAge: no entries are on their way, or no part of an import arrives.
//   - The heartbeat timeout and the leader's lease: no heartbeat arrives. Heartbeats are small,
//     have their own connection, and bypass a main loop that waits for the disk.
//
// It grows on retry:
//
//   - The election timeout (elections.go), which also includes the latency of syncs.
//   - The time that a large raft request may spend in buffers, which hide its progress
//     (peer/backoff.go).
//   - The leader's limits for probes and commits (progress.go).
//
// It is fixed, because the work has a constant size and needs no disk:
//
//   - confirmTimeout, one probe, a clock sample, and the dial and greeting of a connection.
//
// It is fixed, because the work continues, so that a retry finds it done:
//
//   - joinTimeout, findTimeout (which may include one pledge), and peer.callTimeout for changes
//     of the membership.
//   - forwardTimeout: proposal_ids.go recognizes the retry.
//   - The first check of a bootstrap.Hold: the check is then repeated in the background, without a limit.
//
// It is fixed, because it limits a caller's wait and discards no work:
//
//   - Config.MaxTokenWait and leaderPatience: the caller gets UNAVAILABLE, with the cause.
//   - maxBatchWait: the command is sent again by itself, without a limit.
//   - enqueueTimeout and changeTimeout: the wait to enter raft's queue, not to commit. A full
//     queue pushes back on writers.
//   - successorWait and hashTimeout: the successor or the hash is reported as unknown.
//   - shortageLease, maxShortage, lagLease and stuckApply: throttling ends, and writes continue.
//   - freshWait: a node that far behind is unready anyway, and asks again every second.
//   - The lock of the log's file: another process has it open.
package replica
