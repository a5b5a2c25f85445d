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
// # Components
//
// Replica wires the components (components.go), carries writes to the log, and delegates the rest.
// No component holds the Replica. Each one's comment states its job and its locks. All may use
// lifecycle, localMember and node, which is raft. Otherwise, a component holds only those to its right:
//
//	autopilot, timekeeper ─> membership ─> survey ─> peers ─> timelineWatch
//	hashComparer, graphWatch ─> survey
//	spaceWatch ─> diskSpace, survey
//	discovery ─> peers
//	autopilot, readBarrier ─> progress
//
// What else a component needs, such as proposing a command, it receives as a function.
//
// A component's files begin with its name. The rules that need neither raft's node nor the log's
// commands are packages under internal:
//
//	component      start at              packages            job
//	readBarrier    read_barrier.go       reads               why a read is linearizable, or how stale
//	timekeeper     timekeeper.go         clocks              the time of commands, and disputed clocks
//	discovery      discovery.go          bootstrap           founding and joining a cluster
//	timelineWatch  timeline_watch.go     timeline            restores, recoveries, and their conflicts
//	peers          peers.go                                  calls to other nodes
//	survey         survey.go                                 the health of the members
//	membership     membership.go                             changes of members and of the leader
//	autopilot      autopilot_policy.go                       when a new member gets its vote
//	progress       progress.go           diskwatch           replacing a leader that cannot serve
//	elections      elections.go          raftfix             timeouts that allow for slow disks
//	diskSpace      disk_space.go         retention           free space, and how much history is kept
//
// Package compaction decides when to rewrite the database; compact.go does it.
// Package verification finds damage, and states what follows from it. verify.go wires it.
//
// # The path of a write
//
//   - replica.go and config.go open and close a member. node.go runs raft, with the workarounds of
//     package raftfix. transport.go is between raft and the network.
//   - propose.go accepts writes, import.go large ones. forward.go sends them to the
//     leader, where service.go receives them. proposal_ids.go makes sure that a proposal which
//     is retried is applied once, retry.go does the same for requests of clients.
//     admission*.go makes expensive writes queue outside the log, in package writegate.
//   - command.go is the format of the log, which package raftlog stores. machine.go applies it, and
//     state.go is what the machine keeps in memory. token.go names revisions to clients.
//   - log_*.go read and bound the log. snapshots.go has its snapshots, which also update members
//     that are too far behind.
//   - leader_tasks.go is what the leader proposes by itself.
//   - recover.go is for a cluster that has lost its majority, and fill.go completes a node that is
//     restored from a backup.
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
