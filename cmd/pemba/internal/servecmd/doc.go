// Package servecmd holds the commands that run a server: serve, serve-testing and demo.
// Start at serve.go; flags.go says how to add a flag.
package servecmd
