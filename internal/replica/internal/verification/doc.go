// Package verification finds damage in a member's stored data, and keeps a damaged member from
// serving requests.
//
// A Verifier reads the data at intervals, and compares its hash with those of the other members.
// When it finds a fault, the member first transfers its leadership, and then sets the Marker. From
// then on Marker.Err refuses every request. The member keeps its vote, and reports the damage.
//
// Invariants:
//
//   - The marker is durable, so a restarted member knows of its damage before it serves a request.
//     A marker that cannot be read counts as damage.
//   - Only a complete verification that finds no fault clears it, or a snapshot from another member.
//   - A member that the majority's hash has outvoted stays marked after a verification, because its
//     data was consistent in itself all along.
//
// The only lock is the marker's. It covers the write of the file, and no callback. Readers take none.
package verification
