// Package validationfile checks validation files in memory. They have a schema,
// relationships, assertions about single answers, and expected relations, which are
// complete sets of subjects.
//
// It reads the same files as `zed validate`, and reports every fault with its
// place. It does not open other files itself: its caller provides a way to open
// them, or none. It does not use a store, requests or the time.
//
// Start with file.go. yaml.go reads validation files, yaml_keys.go and
// yaml_comments.go refuse content that would go unread, parts.go splits and joins
// files, found.go has the lines of expected relations, and run.go runs the checks.
package validationfile
