package setrows

import "strings"

const storeMark = " store:"

// InStore marks a value of Followed.Follow as that of an OpenFGA store. A sync of the main
// schema then sees another list, and does not apply its changes to these rows.
func InStore(follow, storeID string) string {
	if storeID == "" {
		return follow
	}
	return follow + storeMark + storeID
}

// OfStore reports whether the permissions are those of a store, whose ids are not encoded.
func (f *Followed) OfStore() bool { return strings.Contains(f.Follow, storeMark) }

// Permissions returns the entries in a value of Followed.Follow.
func Permissions(follow string) []string {
	list, _, _ := strings.Cut(follow, storeMark)
	return strings.Fields(list)
}

// OtherOwner names the owner of stored rows if it differs from that of the wanted ones.
func OtherOwner(stored, wanted string) (name string, differs bool) {
	_, was, _ := strings.Cut(stored, storeMark)
	_, is, _ := strings.Cut(wanted, storeMark)
	name = "the main schema"
	if was != "" {
		name = "store " + was
	}
	return name, stored != "" && was != is
}
