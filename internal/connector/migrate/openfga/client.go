package openfga

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	fga "github.com/openfga/api/proto/openfga/v1"
	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
)

// Access says how to reach an OpenFGA: with nothing, a preshared key, or client credentials.
type Access struct {
	URL, Token                               string
	ClientID, ClientSecret, Issuer, Audience string
	Scopes                                   []string
}

const (
	callTimeout = time.Minute
	maxAnswer   = 256 << 20 // bytes
)

// Source makes the reading calls of OpenFGA's gRPC service over HTTP, which is all that many
// installations expose. It cannot make a call that writes.
type Source struct {
	url    string
	client *http.Client
}

// NewSource checks an access. It does not connect yet.
func NewSource(ctx context.Context, a Access, transport http.RoundTripper) (*Source, error) {
	if u, err := url.Parse(a.URL); err != nil || u.Host == "" || (u.Scheme != "http" && u.Scheme != "https") || u.User != nil || u.RawQuery != "" {
		return nil, errors.New("--api-url must be the address of OpenFGA's HTTP API, such as http://openfga:8080")
	}
	// A redirect would take the token to another host.
	client := &http.Client{Transport: transport, Timeout: callTimeout, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	switch some := a.ClientID+a.ClientSecret+a.Issuer != ""; {
	case some && (a.Token != "" || a.ClientID == "" || a.ClientSecret == "" || a.Issuer == ""):
		return nil, errors.New("specify either --api-token, or all of --client-id, --client-secret and --token-issuer")
	case some:
		config := clientcredentials.Config{ClientID: a.ClientID, ClientSecret: a.ClientSecret, TokenURL: tokenURL(a.Issuer), Scopes: a.Scopes}
		if a.Audience != "" {
			config.EndpointParams = url.Values{"audience": {a.Audience}}
		}
		issuer := *client
		client.Transport = &oauth2.Transport{Base: transport, Source: config.TokenSource(context.WithValue(ctx, oauth2.HTTPClient, &issuer))}
	case a.Token != "":
		client.Transport = &oauth2.Transport{Base: transport, Source: oauth2.StaticTokenSource(&oauth2.Token{AccessToken: a.Token})}
	}
	return &Source{strings.TrimRight(a.URL, "/"), client}, nil
}

// tokenURL completes an issuer as OpenFGA's SDKs do.
func tokenURL(issuer string) string {
	if !strings.Contains(issuer, "://") {
		issuer = "https://" + issuer
	}
	if host := strings.TrimSuffix(issuer, "/"); strings.Count(host, "/") == 2 {
		return host + "/oauth/token"
	}
	return issuer
}

// route returns the path of a request with its query, and its body if it is posted.
func route(request any) (path string, body []byte, err error) {
	path = "/stores"
	if r, ok := request.(interface{ GetStoreId() string }); ok {
		path += "/" + url.PathEscape(r.GetStoreId())
	}
	page := func(size int32, token string) string {
		query := url.Values{"page_size": {fmt.Sprint(size)}}
		if token != "" {
			query.Set("continuation_token", token)
		}
		return "?" + query.Encode()
	}
	switch r := request.(type) {
	case *fga.GetStoreRequest:
	case *fga.ListStoresRequest:
		path += page(r.PageSize.GetValue(), r.ContinuationToken)
	case *fga.ReadAuthorizationModelsRequest:
		path += "/authorization-models" + page(r.PageSize.GetValue(), r.ContinuationToken)
	case *fga.ReadAssertionsRequest:
		path += "/assertions/" + url.PathEscape(r.AuthorizationModelId)
	case *fga.ReadChangesRequest:
		path += "/changes" + page(r.PageSize.GetValue(), r.ContinuationToken)
		if r.StartTime != nil {
			path += "&start_time=" + url.QueryEscape(r.StartTime.AsTime().Format(time.RFC3339))
		}
	case *fga.ReadRequest:
		path += "/read"
		body, err = protojson.Marshal(r)
	case *fga.CheckRequest:
		path += "/check"
		body, err = protojson.Marshal(r)
	default:
		err = fmt.Errorf("an import sends no %T to its source", request)
	}
	return path, body, err
}

// Invoke implements grpc.ClientConnInterface.
func (s *Source) Invoke(ctx context.Context, _ string, request, reply any, _ ...grpc.CallOption) error {
	path, body, err := route(request)
	if err != nil {
		return err
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, s.url+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	if body != nil {
		r.Method = http.MethodPost
		r.Header.Set("Content-Type", "application/json")
	}
	answer, err := s.client.Do(r)
	if refused, ok := errors.AsType[*oauth2.RetrieveError](err); ok {
		return sourceError("the token issuer", refused.Response, refused.Body)
	}
	if err == nil {
		body, err = io.ReadAll(http.MaxBytesReader(nil, answer.Body, maxAnswer))
		err = errors.Join(err, answer.Body.Close())
	}
	if err != nil {
		return unreachable(s.url, err)
	}
	where, _, _ := strings.Cut(s.url+path, "?")
	if answer.StatusCode != http.StatusOK {
		return sourceError(where, answer, body)
	}
	if err := (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(body, reply.(proto.Message)); err != nil {
		return fmt.Errorf("%s did not return an OpenFGA HTTP API response, but %.60q: %w", where, body, err)
	}
	return nil
}

// NewStream implements grpc.ClientConnInterface.
func (s *Source) NewStream(context.Context, *grpc.StreamDesc, string, ...grpc.CallOption) (grpc.ClientStream, error) {
	return nil, errors.New("an import opens no stream to its source")
}

// SourceError is a call to the source that failed.
type SourceError struct {
	code  codes.Code
	name  string // OpenFGA's name for the error
	msg   string
	pause time.Duration
}

func (e *SourceError) Error() string { return e.msg }

// GRPCStatus gives the error the code that a gRPC server would use.
func (e *SourceError) GRPCStatus() *status.Status { return status.New(e.code, e.msg) }

// RetryAfter returns how long the source asks to wait.
func (e *SourceError) RetryAfter() time.Duration { return e.pause }

func unreachable(where string, err error) error {
	if wrapped, ok := errors.AsType[*url.Error](err); ok {
		err = wrapped.Err
	}
	msg := fmt.Sprintf("the source at %s cannot be reached: %v", where, err)
	if strings.Contains(msg, "malformed HTTP") {
		msg += " (is this its gRPC port? --api-url must be the HTTP port)"
	} else if strings.Contains(msg, "x509: ") {
		msg += " (specify its CA with --source-ca FILE)"
	}
	return &SourceError{code: codes.Unavailable, msg: msg}
}

func sourceError(where string, answer *http.Response, body []byte) error {
	var said struct{ Code, Message string }
	if json.Unmarshal(body, &said) != nil || said.Message == "" {
		said.Message = string(bytes.TrimSpace(body))
	}
	seconds, _ := strconv.ParseUint(answer.Header.Get("Retry-After"), 10, 10) // 0 if it is not a number, and at most 17 minutes
	e := &SourceError{codes.InvalidArgument, said.Code, fmt.Sprintf("%s answers %s: %.200q", where, answer.Status, said.Message), time.Duration(seconds) * time.Second}
	switch n := answer.StatusCode; {
	case n == http.StatusUnauthorized, n == http.StatusForbidden:
		e.code = codes.PermissionDenied
		e.msg += " (check --api-token or the client credentials; if they are for one store, name it with --store)"
	case n == http.StatusNotFound:
		e.code = codes.NotFound
	case n == http.StatusTooManyRequests, n == http.StatusRequestTimeout, n >= 500 && n != http.StatusNotImplemented:
		e.code = codes.Unavailable
	}
	return e
}
