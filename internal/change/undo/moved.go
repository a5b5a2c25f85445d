package undo

// Moved reports whether the metadata of a revision marks it as part of a move of relationships.
func Moved(metadata map[string]any) bool { return metadata[moveKey] != nil }
