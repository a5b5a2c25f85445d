package relproto

// DeletedHeader, if it is "true" in a request of WriteRelationships, is returned with the number of
// stored relationships that the write deleted. The response message has no field for it.
const DeletedHeader = "pemba-count-deleted"
