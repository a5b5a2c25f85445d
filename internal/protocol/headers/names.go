// Package headers names the headers of Pemba's APIs, and reads those of a call. The names are
// the same in gRPC's metadata and in HTTP. A server refuses a Pemba- header that IsUnknown does not
// list, so a client may send a new one only if all members know it.
package headers

// Headers that select the state that a read sees, and that describe it.
const (
	// AtLeast holds a token: the answer must be at least as new.
	AtLeast = "pemba-at-least"

	// At selects an earlier state of a store. The response confirms it with the revision number.
	At = "pemba-at"

	// Prefer has preferences, which a server may ignore (RFC 7240). See PreferAcknowledged.
	Prefer = "prefer"

	// ZedToken, in a store's response, is the token of the revision that was read or written.
	ZedToken = "pemba-zed-token"

	// Staleness has an upper bound on the age of the state behind an answer, in milliseconds: the
	// state includes all writes that any member had acknowledged that long before the read. It is
	// in the trailer of a unary call, the header of a stream, and the header of an HTTP response.
	// An answer at a revision that the caller chose does not have it.
	Staleness = "pemba-staleness-ms"

	// Retention, in the response of a watch, has the seconds for which tokens stay valid.
	Retention = "pemba-retention"

	// Backup marks an export as part of a backup. It then includes relationships that have
	// expired only by a clock that may be wrong. A restore sends it with each call, so that its
	// writes are recorded as restored, and it can read them back.
	Backup = "pemba-backup"

	// ImportVerify exempts a call from the staleness limit of an import, so that a stale copy can be
	// verified. It lifts the limits of sources only for permission sets: sync passes those limits on.
	ImportVerify = "pemba-import-verify"
)

// Store has the id of the OpenFGA store that a write or its plan is for, instead of the main schema. It is
// no field, because a server that does not know a field ignores it, but refuses an unknown header.
const Store = "pemba-store"

// Headers that restrict or page a list.
const (
	// Where restricts a store's list of objects to those on which a user, such as a folder, has a
	// relation. The response confirms it.
	Where = "pemba-where"

	// IDPrefix restricts a lookup to the ids with a prefix.
	IDPrefix = "pemba-id-prefix"

	// EncodedIDs, with the value "true", extends the id prefix of a request's relationship filter
	// to encoded ids. A call that honors it repeats it in the response.
	EncodedIDs = "pemba-encoded-ids"

	// Limit is the size of a page of a store's list.
	Limit = "pemba-limit"

	// Next is the cursor of the next page of a store's list.
	Next = "pemba-next"

	// pageSize is the hint of ExpectPage.
	pageSize = "pemba-page-size"
)

// Headers of writes.
const (
	// IdempotencyKey names a write. If the client sends it again with the same key, it is not
	// written twice.
	IdempotencyKey = "idempotency-key"

	// OnBehalfOf and Reason say for whom a write is made, and why. See package attribution.
	OnBehalfOf = "pemba-on-behalf-of"
	Reason     = "pemba-reason"

	// IfVersion lets a store accept a model only if its newest one has this id, or for NoModel if it has none.
	IfVersion = "pemba-if-version"

	// Suspend lets a large change suspend permissions ("true"), or a schema write end that ("end").
	Suspend = "pemba-suspend"

	// Unordered lets a large change that has no safe order proceed without one ("true").
	Unordered = "pemba-unordered"

	// AllowGain lets a delete give somebody access ("true").
	AllowGain = "pemba-allow-gain"

	// AllowRemaining lets the removal of a member or a subject succeed although access remains, and
	// the export of a tenant although objects do ("true").
	AllowRemaining = "pemba-allow-remaining"

	// KeptBans, in the response of WriteTransaction, is the number of matches that stay because
	// somebody would gain access without them. The response message has no field for it.
	KeptBans = "pemba-kept-bans"

	// RemainingStores, in the response of PlanWrite for the delete of an object, and of CompareAccess
	// and ListChanges for one subject, names the stores that have tuples of it. It is percent-encoded text for a person.
	RemainingStores = "pemba-remaining-stores"

	// ChangeID has the changeid.ID of a call.
	ChangeID = "pemba-change-id"

	// ChangePart marks a write as part of a change that the client has split itself. It has a position,
	// a space, and a name for the whole input, by which a repetition continues an unfinished change.
	ChangePart = "pemba-change-part"

	// CountDeleted, if it is "true" in a request of WriteRelationships, is returned with the number of
	// stored relationships that the write deleted. The response message has no field for it.
	CountDeleted = "pemba-count-deleted"
)

// NoModel is the value of IfVersion for a store without a model.
const NoModel = "none"

// Headers of any call.
const (
	// Heartbeats requests empty messages, which the server sends while it has no response ready.
	Heartbeats = "pemba-heartbeats"

	// Passive marks a request that no person caused ("true"). It does not postpone the idle
	// timeout of its session.
	Passive = "pemba-passive"

	// ForwardedFor has the address that a request came from.
	ForwardedFor = "x-forwarded-for"
)

// Headers that the HTTP side of a server adds to its calls.
const (
	// SessionCookie carries the session cookie to the calls that replace or delete it. Authorization
	// would not do: a program that signs in with a token still has that token afterwards. A client may
	// send this metadata itself, because the token proves that it holds the session.
	SessionCookie = "pemba-session-cookie"

	// GatewayResponse carries the number of an HTTP response through the pipe.
	GatewayResponse = "pemba-gateway-response"
)
