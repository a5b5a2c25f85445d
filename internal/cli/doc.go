// Package cli is what the commands of pemba share.
//
//   - app*.go: global flags, exit codes, and the checks of arguments.
//   - client*.go: every command that needs stored data talks to a client, of a server
//     (client_dial.go) or of a node in this process (client_inprocess.go), whichever
//     client_target.go selects.
//   - input*.go reads files, output*.go prints answers.
package cli
