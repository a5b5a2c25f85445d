package authzen

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// maxPage is the largest number of results on a page of a search, and the default.
const maxPage = 1000

// searchPage says which page of results the caller wants.
type searchPage struct {
	limit int
	place string // the page starts after it; "": at the first result
}

var errMalformedPage = status.Error(codes.InvalidArgument, "page.token is malformed; pass it exactly as received")

// page reads which page the request wants. A token holds the limit of the page
// before. The caller may leave out the limit from then on, but may not change it.
// The exception is a limit of 0: the next page can then have any size.
func (r *authZENRequest) page() (searchPage, error) {
	p := searchPage{limit: maxPage}
	if r.Page.Limit != nil {
		if *r.Page.Limit < 0 {
			return p, status.Errorf(codes.InvalidArgument, "page.limit is %d; it must not be negative", *r.Page.Limit)
		}
		p.limit = min(*r.Page.Limit, maxPage)
	}
	if r.Page.Token == "" {
		return p, nil
	}
	text, place, marked := strings.Cut(r.Page.Token, ".")
	before, err := strconv.Atoi(text)
	switch {
	case !marked || err != nil || before < 0 || before > maxPage || (place == "" && before > 0):
		return p, errMalformedPage
	case before > 0 && r.Page.Limit == nil:
		p.limit = before
	case before > 0 && p.limit != before:
		return p, status.Errorf(codes.InvalidArgument, "page.limit is %d, but the token was issued for pages of %d; the limit cannot change between pages", p.limit, before)
	}
	p.place = place
	return p, nil
}

// next returns the token for the page that starts after a place.
func (p searchPage) next(place string) string { return fmt.Sprintf("%d.%s", p.limit, place) }

// cursor returns the cursor for the lookup; nil: from the first result.
func (p searchPage) cursor() *v1.Cursor {
	if p.place == "" {
		return nil
	}
	return &v1.Cursor{Token: p.place}
}

const actionDigest = 8 // bytes

// actionPlace returns the place after an action. Like the cursor of a lookup, it is
// valid only for the same request, so it holds a digest of the request.
func (r *authZENRequest) actionPlace(name string) string {
	return base64.RawURLEncoding.EncodeToString(append(r.actionSum(), name...))
}

func (r *authZENRequest) actionSum() []byte {
	text, err := json.Marshal([]any{r.Subject, r.Resource, r.Context})
	if err != nil {
		text = []byte(err.Error()) // cannot happen: the values were read from JSON
	}
	sum := sha256.Sum256(text)
	return sum[:actionDigest]
}

// afterAction returns the name of the action after which a page starts.
func (r *authZENRequest) afterAction(p searchPage) (string, error) {
	place, err := base64.RawURLEncoding.DecodeString(p.place)
	switch {
	case err != nil:
		return "", errMalformedPage
	case len(place) == 0:
		return "", nil
	case len(place) < actionDigest:
		return "", errMalformedPage
	case string(place[:actionDigest]) != string(r.actionSum()):
		return "", status.Error(codes.InvalidArgument, "page.token was issued for another request; only the token may differ between pages")
	}
	return string(place[actionDigest:]), nil
}
