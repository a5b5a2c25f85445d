// Package portalcmd holds the commands of the Customer Portal. Start at portal.go, which has
// their client.
package portalcmd
