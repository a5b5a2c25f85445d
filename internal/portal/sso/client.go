package sso

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"syscall"
	"time"
)

// Limits on requests to a provider.
const (
	askTime   = 10 * time.Second // for one request with its answer
	maxAnswer = 1 << 20          // bytes that are read of an answer
)

var errAddress = errors.New("this address is not allowed for identity providers")

// newHTTP returns the client for requests to providers. It follows no redirects and
// limits the size of answers. It refuses to connect to link-local addresses, where
// machines may find secrets, and to this machine unless loopback is set. It checks the
// address when it connects, so a host name cannot bypass this. It ignores HTTPS_PROXY,
// because a proxy would resolve the name, and only the proxy's address would be checked.
func newHTTP(loopback bool) *http.Client {
	dialer := &net.Dialer{
		Timeout: askTime,
		Control: func(_, address string, _ syscall.RawConn) error {
			at, err := netip.ParseAddrPort(address)
			if err != nil {
				return err
			}
			ip := at.Addr().Unmap()
			if (ip.IsLoopback() && loopback) || (ip.IsGlobalUnicast() && !ip.IsLoopback() && !ip.IsLinkLocalUnicast()) {
				return nil
			}
			return errAddress
		},
	}
	return &http.Client{
		Timeout: askTime,
		Transport: bounded{&http.Transport{
			DialContext: dialer.DialContext, ForceAttemptHTTP2: true, MaxResponseHeaderBytes: 64 << 10,
			TLSHandshakeTimeout: askTime, ResponseHeaderTimeout: askTime, IdleConnTimeout: time.Minute, MaxIdleConns: 16,
		}},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

// Tell posts a form to a service. It returns an error unless the service accepts it. The
// error contains nothing of the answer.
func (c *Client) Tell(ctx context.Context, address string, form url.Values) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, address, strings.NewReader(form.Encode()))
	if err != nil {
		return err
	}
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	resp, err := c.http.Do(r)
	if err != nil {
		return err
	}
	if resp.StatusCode/100 != 2 {
		err = fmt.Errorf("%s returned HTTP status %d", address, resp.StatusCode)
	}
	return errors.Join(err, resp.Body.Close())
}

// bounded limits how much of an answer is read.
type bounded struct{ next http.RoundTripper }

func (b bounded) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := b.next.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	resp.Body = struct {
		io.Reader
		io.Closer
	}{io.LimitReader(resp.Body, maxAnswer), resp.Body}
	return resp, nil
}
