package apiconv

// EndedCompanySuffix follows the id of the company. It cannot occur in such an id.
const EndedCompanySuffix = "_ended"
