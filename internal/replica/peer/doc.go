// Package peer connects the members of a cluster. It carries raft's messages and the calls
// of PeerService over one TCP port, with or without mutual TLS. It does not know what the
// messages mean, or who is a member.
//
// # On the wire
//
// The dialing side does the TLS 1.3 handshake, if there are certificates, and sends a byte
// for the kind of connection, helloLog, helloCalls or helloReads, and a signature. The other
// side returns the same. So dialing succeeds only if a member listens that has accepted the
// certificate. After that, the connection belongs to raft, gRPC or the stream for ReadIndex.
// A connection that does not get this far within seconds is closed. At most maxGreeted
// connections are in this state; more have to wait.
//
// With TLS, both sides verify the other's chain against the authority, and the dialing side
// also checks that the certificate is for the host that it dialed. Every holder of a
// certificate of the authority is trusted as a member, so the authority should sign for
// nothing else. Certificates need both extended key usages, server and client.
//
// # When the network is silent
//
// A member that disappears must be noticed within seconds, and no goroutine may wait for it
// for ever. Raft sets deadlines for its requests, and conn.go adds the missing ones: every
// write must make progress, and a request must arrive completely once it has begun. A
// server of calls sends a ping every two seconds, so a caller that receives nothing for a
// while knows that the connection is dead.
//
// # Reading order
//
// network.go has the network and its configuration. accept.go and dial.go make connections,
// last_known.go makes them while DNS is down, tls.go decides whom to trust, and conn.go is a
// connection. log.go passes connections to raft, calls.go to gRPC. read_stream.go is a shortcut
// for the most frequent call. stats.go counts.
package peer
