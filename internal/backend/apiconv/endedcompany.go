// Package apiconv names the object to which the Customer Portal links an ended
// subscription. The portal writes the link, and explanations of checks recognize it.
package apiconv

// Suffix follows the id of the company. It cannot occur in such an id.
const EndedCompanySuffix = "_ended"
