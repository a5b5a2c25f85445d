package modeler

import (
	"cmp"
	"errors"
	"net/http"

	"golang.org/x/oauth2"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/lib/humanize"
)

var (
	errSignedOut    = status.Error(codes.Unauthenticated, "not signed in")
	errOtherSession = status.Error(codes.Aborted, "nothing was saved, because there was a new sign-in after the page was loaded. Open it again")
)

// byScript reports whether a request comes from the script of a page, which stays open
// with its unsaved work whatever the answer is.
func byScript(r *http.Request) bool { return r.Header.Get("Accept") == "text/plain" }

// fail says why a request failed, or sends the browser to sign in.
func (m *Modeler) fail(w http.ResponseWriter, r *http.Request, s *session, err error) {
	_, over := errors.AsType[*oauth2.RetrieveError](err)
	over = over || status.Code(err) == codes.Unauthenticated // the session ended, or the right to enter
	switch {
	case over && byScript(r):
		http.Error(w, "You are no longer signed in. Reload the page to sign in again.", http.StatusUnauthorized)
	case over:
		m.signIns.begin(w, r)
	case byScript(r):
		code, note := m.explain(r, err)
		http.Error(w, note, code)
	default:
		code, note := m.explain(r, err)
		m.show(w, "failure.html", code, page{Title: cmp.Or(titles[code], "Request failed"), Person: s.person(), Note: note})
	}
}

var titles = map[int]string{http.StatusForbidden: "No access", http.StatusNotFound: "Not found"}

// answers are the codes of HTTP for what Pemba refuses, whose texts are for people.
var answers = map[codes.Code]int{
	codes.NotFound: http.StatusNotFound, codes.PermissionDenied: http.StatusForbidden, codes.InvalidArgument: http.StatusBadRequest,
	codes.FailedPrecondition: http.StatusConflict, codes.Aborted: http.StatusConflict, codes.ResourceExhausted: http.StatusTooManyRequests,
}

// explain says what an error is for a person. What is not a refusal is logged.
func (m *Modeler) explain(r *http.Request, err error) (code int, note string) {
	for _, detail := range status.Convert(err).Details() {
		if info, ok := detail.(*errdetails.ErrorInfo); ok && info.Metadata["permission"] == "access_portal" {
			return http.StatusForbidden, "You no longer have access to Modeler." // signing in required it
		}
	}
	for _, kind := range []string{"model", "diagram"} {
		if r.PathValue(kind) != "" && status.Code(err) == codes.NotFound { // Pemba's text has only its id
			return http.StatusNotFound, "This " + kind + " does not exist. It may have been deleted."
		}
	}
	if code, ok := answers[status.Code(err)]; ok {
		return code, humanize.Capital(status.Convert(err).Message()) + "."
	}
	m.log.Warn("a request failed", "path", r.URL.Path, "error", err)
	return http.StatusServiceUnavailable, "Pemba is not responding. Try again."
}

// gone reports whether users may no longer see what they saw a moment ago.
func gone(err error) bool {
	return status.Code(err) == codes.NotFound || status.Code(err) == codes.PermissionDenied
}
