// Package relationshipcmd holds the commands that read, change and watch relationships, compare access and
// manage OpenFGA stores, and pemba context and id. Each file is named after its command; the change_*
// files have the lifecycle that all changes share.
package relationshipcmd
