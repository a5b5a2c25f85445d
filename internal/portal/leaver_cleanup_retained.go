package portal

import (
	"context"
	"errors"
	"slices"
	"strings"
)

// expireRetentions clears the expired roles of a company, and hands over the workspaces
// that would have no owner. Any member may call it at any time.
func (v *view) expireRetentions(ctx context.Context, of string) error {
	prefix := retentionPrefix(of)
	var expired []leaver
	for doc, err := range v.snap.Documents(ctx, prefix, "") {
		if err != nil {
			return err
		}
		var d retentionDoc
		if err := decode(doc, &d); err != nil {
			return err
		}
		if !v.unexpired(d) {
			sub, id, _ := strings.Cut(doc.Key[len(prefix):], "/")
			expired = append(expired, leaver{sub, subject(user(id), "")})
		}
	}
	ctx = WithCaller(ctx, &Caller{Company: of})
	var failures []error
	for batch := range slices.Chunk(expired, clearedAtOnce) {
		failures = append(failures, v.portal.settleDepartures(ctx, batch, nil))
	}
	return errors.Join(failures...)
}
