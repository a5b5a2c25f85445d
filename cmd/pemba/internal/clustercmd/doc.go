// Package clustercmd holds the operator's commands: cluster, debug, health, key and node. Each
// file is named after its command.
package clustercmd
