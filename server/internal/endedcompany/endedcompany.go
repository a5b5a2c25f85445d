// Package endedcompany names the object to which the Customer Portal links an ended
// subscription. The portal writes the link, and explanations of checks recognize it.
package endedcompany

// Suffix follows the id of the company. It cannot occur in such an id.
const Suffix = "_ended"
