package searchsync

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/pemba-authz/pemba/internal/lib/retry"
)

type object = map[string]any

// cause is an error as OpenSearch encodes it.
type cause struct{ Type, Reason string }

// responseError is the refusal of a request, or of one item in it.
type responseError struct {
	status int
	cause
}

func (e *responseError) Error() string {
	return fmt.Sprintf("OpenSearch returned %d %s: %s", e.status, e.Type, e.Reason)
}

// statusOf returns the HTTP status of an error, or 0.
func statusOf(err error) int {
	if e, ok := errors.AsType[*responseError](err); ok {
		return e.status
	}
	return 0
}

// isMissingIndex does not go by the status, because a proxy without a backend also sends 404.
func isMissingIndex(err error) bool {
	e, ok := errors.AsType[*responseError](err)
	return ok && e.Type == "index_not_found_exception"
}

// errIncomplete marks a failure inside a successful response.
var errIncomplete = errors.New("incomplete response from OpenSearch")

// Lost reports whether an error is transient.
func Lost(err error) bool {
	if _, untrusted := errors.AsType[*tls.CertificateVerificationError](err); untrusted {
		return false
	}
	_, unreachable := errors.AsType[*url.Error](err)
	status := statusOf(err)
	return unreachable || errors.Is(err, errIncomplete) || errors.Is(err, errDisplaced) || status >= http.StatusInternalServerError ||
		status == http.StatusTooManyRequests || status == http.StatusConflict || status == http.StatusRequestTimeout
}

// client sends requests to one cluster.
type client struct {
	http         *http.Client
	base         string // without credentials
	user         *url.Userinfo
	passwordFile string
}

func newClient(c *Config) (*client, error) {
	u, err := url.Parse(c.URL)
	if err != nil || u.Host == "" || (u.Scheme != "http" && u.Scheme != "https") || u.RawQuery != "" || u.Fragment != "" {
		// The parser's error would quote the password.
		return nil, errors.New("--url must have the form https://USER:PASSWORD@HOST:PORT, with special characters percent-encoded")
	}
	if _, has := u.User.Password(); c.PasswordFile != "" && (has || u.User.Username() == "") {
		return nil, errors.New("--password-file needs a --url with a user and no password, such as https://pemba@search:9200")
	}
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, IdleConnTimeout: time.Minute}
	if c.CAFile != "" {
		if u.Scheme != "https" {
			return nil, errors.New("--opensearch-ca needs a --url that begins with https://")
		}
		pem, err := os.ReadFile(c.CAFile)
		if err != nil {
			return nil, fmt.Errorf("--opensearch-ca: %w", err)
		}
		transport.TLSClientConfig = &tls.Config{RootCAs: x509.NewCertPool()}
		if !transport.TLSClientConfig.RootCAs.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("--opensearch-ca: %s contains no PEM certificate", c.CAFile)
		}
	}
	user := u.User
	u.User = nil
	return &client{&http.Client{Transport: transport, Timeout: time.Minute}, strings.TrimSuffix(u.String(), "/"), user, c.PasswordFile}, nil
}

// authorize reads the password file for each request, so that it can be rotated.
func (c *client) authorize(r *http.Request) error {
	if c.user == nil {
		return nil
	}
	password, _ := c.user.Password()
	if c.passwordFile != "" {
		text, err := os.ReadFile(c.passwordFile)
		if err != nil {
			return fmt.Errorf("--password-file: %w", err)
		}
		password = strings.TrimRight(strings.TrimPrefix(string(text), "\ufeff"), "\r\n")
		if password == "" || strings.ContainsAny(password, "\r\n\x00") {
			return fmt.Errorf("--password-file: %s must contain the password as one line of UTF-8", c.passwordFile)
		}
	}
	r.SetBasicAuth(c.user.Username(), password)
	return nil
}

func pathOf(parts ...string) string {
	for i := range parts {
		parts[i] = url.PathEscape(parts[i])
	}
	return "/" + strings.Join(parts, "/")
}

// lines is a body with one JSON value per line.
type lines []any

// retries is how often a throttled or conflicting request is repeated before its step fails.
const retries = 3

// call sends a request, repeats it if it is throttled, and decodes the response into to.
func (c *client) call(ctx context.Context, method, path string, body, to any) error {
	loop := retry.Loop{MaxAttempts: 1 + retries, Retryable: func(err error) bool { return statusOf(err) == http.StatusTooManyRequests }}
	return loop.Run(ctx, func() error { return c.send(ctx, method, path, body, to) })
}

func (c *client) send(ctx context.Context, method, path string, body, to any) error {
	var buf bytes.Buffer
	all, isLines := body.(lines)
	if !isLines && body != nil {
		all = lines{body}
	}
	for _, line := range all {
		if err := json.NewEncoder(&buf).Encode(line); err != nil {
			return err
		}
	}
	r, err := http.NewRequestWithContext(ctx, method, c.base+path, &buf)
	if err != nil {
		return err
	}
	r.Header.Set("Content-Type", "application/json")
	if isLines {
		r.Header.Set("Content-Type", "application/x-ndjson")
	}
	if err := c.authorize(r); err != nil {
		return err
	}
	resp, err := c.http.Do(r)
	if err != nil {
		return err
	}
	text, err := io.ReadAll(resp.Body)
	if err := errors.Join(err, resp.Body.Close()); err != nil {
		return fmt.Errorf("%w: %s: %w", errIncomplete, r.URL.Path, err)
	}
	if resp.StatusCode >= http.StatusMultipleChoices {
		var e struct{ Error cause }
		if json.Unmarshal(text, &e) != nil || e.Error.Type == "" { // a proxy's response, or a missing document
			e.Error.Reason = fmt.Sprintf("%.200s", bytes.TrimSpace(text))
		}
		return &responseError{resp.StatusCode, e.Error}
	}
	if to == nil {
		to = &struct{}{}
	}
	if err := json.Unmarshal(text, to); err != nil {
		return fmt.Errorf("%s did not return an OpenSearch response: %w", r.URL, err)
	}
	return nil
}
