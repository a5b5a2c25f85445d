package sso

import (
	"context"
	"errors"
	"io"
	"net/http"

	"golang.org/x/oauth2"
)

// confirmFault reports whether the provider or its settings caused an error of the token endpoint.
// Any visitor can bring a code that provokes an error, so it asks again without their code.
func (c *Client) confirmFault(ctx context.Context, p Provider, k *known, failure error) bool {
	redeem := func(style oauth2.AuthStyle, code string) error {
		config := c.oauth(p, k)
		config.Endpoint.AuthStyle = style
		_, err := config.Exchange(ctx, code, oauth2.VerifierOption(oauth2.GenerateVerifier()))
		return err
	}
	confirmed := false
	switch {
	case isOutage(failure):
		// The code is empty, because some providers answer an unknown one with status 500.
		err := redeem(oauth2.AuthStyleInHeader, "")
		if errors.Is(err, io.EOF) { // it may only have hung up on an invalid request
			_, err = c.discover(ctx, p.Issuer)
		}
		confirmed = isOutage(err)
	case rejectsClient(failure):
		// A working provider that wants the secret in the form also rejects the header.
		unknown := oauth2.GenerateVerifier()
		wantsForm := rejectsClient(redeem(oauth2.AuthStyleInHeader, unknown)) &&
			errorCode(redeem(oauth2.AuthStyleInParams, unknown)) == "invalid_grant"
		confirmed = !wantsForm
	}
	return confirmed && ctx.Err() == nil // a visitor can cancel these requests
}

// isOutage reports whether a request got a server error or no usable answer.
func isOutage(err error) bool {
	if answer, ok := errors.AsType[*oauth2.RetrieveError](err); ok {
		return answer.Response.StatusCode >= http.StatusInternalServerError
	}
	return err != nil
}

// rejectsClient reports whether the token endpoint refused the client's credentials or registration.
func rejectsClient(err error) bool {
	code := errorCode(err)
	return code == "invalid_client" || code == "unauthorized_client"
}

// errorCode returns the code with which the token endpoint refused a request; "": none.
func errorCode(err error) string {
	answer, ok := errors.AsType[*oauth2.RetrieveError](err)
	if !ok {
		return ""
	}
	if answer.Response.StatusCode == http.StatusUnauthorized && answer.ErrorCode != "invalid_grant" {
		return "invalid_client" // RFC 6749, 5.2; the codes vary
	}
	return answer.ErrorCode
}
