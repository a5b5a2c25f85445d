package main

import (
	"context"
	"errors"
	"log"
	"net/http"
	"net/url"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
)

var errDenied = errors.New("the user may not view the document")

// share lets a viewer add another. Its only write is the INSERT, which `pemba source follow`
// turns into a relationship even if this process crashes.
func (a *application) share(ctx context.Context, document, from, to string) error {
	var token string
	if err := a.db.QueryRow(ctx, "SELECT pemba_app.token()").Scan(&token); err != nil { // covers earlier revocations
		return err
	}
	checked, err := a.check(ctx, document, from, token)
	if err != nil {
		return err
	} else if checked.Permissionship != v1.CheckPermissionResponse_PERMISSIONSHIP_HAS_PERMISSION {
		return errDenied
	}
	const insert = "WITH added AS (INSERT INTO shares VALUES ($1, $2) ON CONFLICT DO NOTHING) SELECT pemba_app.token()"
	if err := a.db.QueryRow(ctx, insert, document, to).Scan(&token); err != nil {
		return err
	}
	_, err = a.db.Exec(ctx, "SELECT pemba.wait_for($1, '30 seconds')", token) // until the join has it
	return err
}

// check evaluates view on a state that includes the token's transaction.
func (a *application) check(ctx context.Context, document, user, token string) (*v1.CheckPermissionResponse, error) {
	if err := a.db.QueryRow(ctx, "SELECT pemba.encode_id($1::text), pemba.encode_id($2::text)", document, user).Scan(&document, &user); err != nil {
		return nil, err
	}
	return a.pemba.CheckPermission(ctx, &v1.CheckPermissionRequest{
		Consistency: &v1.Consistency{Requirement: &v1.Consistency_AtLeastAsFresh{AtLeastAsFresh: &v1.ZedToken{Token: token}}},
		Resource:    &v1.ObjectReference{ObjectType: "document", ObjectId: document},
		Permission:  "view",
		Subject:     &v1.SubjectReference{Object: &v1.ObjectReference{ObjectType: "user", ObjectId: user}},
	})
}

// serveShare shares a document, and redirects to the recipient's list.
func (a *application) serveShare(w http.ResponseWriter, r *http.Request) {
	document := r.FormValue("document")
	from := r.FormValue("user") // yours takes the user from the session
	to := r.FormValue("with")
	if document == "" || from == "" || to == "" {
		http.Error(w, "Specify document, user and with.", http.StatusBadRequest)
		return
	}
	switch err := a.share(r.Context(), document, from, to); {
	case errors.Is(err, errDenied):
		http.Error(w, "You can share only documents that you can view.", http.StatusForbidden)
	case err != nil:
		log.Print(err)
		http.Error(w, "The share could not be confirmed. Try again.", http.StatusInternalServerError)
	default:
		http.Redirect(w, r, "/?user="+url.QueryEscape(to), http.StatusSeeOther)
	}
}
