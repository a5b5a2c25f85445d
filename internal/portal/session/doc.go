// Package session stores the sessions of browsers and the tokens of machines: who signed
// in, how, from where, and until when. They are sealed documents. So all members of the
// cluster know them, but they cannot be watched or exported. A token is random, and only
// its SHA-256 hash is stored.
//
// The package does not decide who may sign in, and does not know passwords or how a token
// is sent. To start or end a session, the caller writes the updates that the package
// returns, in one transaction with its own changes.
//
// Start reading at record.go. manager.go records when sessions were last used, and deletes
// those that have ended.
package session
