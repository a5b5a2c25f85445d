// Package archive implements continuous backup and point-in-time recovery.
//
// A location has one directory for each timeline of a cluster:
//
//	HISTORY/full/TO-TAKEN-TIME-HASH-KEY     the state at revision TO
//	HISTORY/changes/TO-FROM-TIME-HASH-KEY   a segment: the revisions after FROM, up to TO
//	HISTORY/members/NODE.json               a marker: how far that member has shipped, and all member names
//
// TIME and HASH are those of revision TO. Objects hold only committed revisions and may overlap,
// so several members can ship at once, and a deposed leader needs no fencing. A marker is written
// after its segment, which is how a reader notices that the last segment is missing.
//
// object.go and marker.go define the format, shipper*.go write it, and catalog.go, restore.go and
// later.go read it.
package archive
