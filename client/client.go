// Package client is the Go client of Pemba. The same Client serves a cluster, package embedded
// and package pembatest. `pemba schema generate` prints typed constructors for its arguments.
//
// Reads see every acknowledged write unless AtLeast is used. Calls take turns among the members. If one
// is unavailable, overloaded or hung, the call moves to the next. When all have failed, it is
// retried with pauses of up to 20 s in total. A write carries an idempotency key, so it is applied
// at most once. If it fails without a result, the same client's delete of its relationships settles
// it; see Settle. Errors carry a gRPC status, which status.Code returns.
package client

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math"
	"net"
	"strings"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/lib/retry"
	"github.com/pemba-authz/pemba/internal/protocol/attribution"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
)

// maxRetryWait exceeds the time that a cluster needs to recover from a fault on one node.
const maxRetryWait = 20 * time.Second

// Config describes a server or a cluster.
type Config struct {
	Addresses []string    // HOST:PORT of the gRPC port of each member, or of a load balancer
	Key       string      // sent as a bearer token
	TLS       *tls.Config // nil trusts the system's certificate authorities
	Insecure  bool        // connect without TLS

	// KeyFunc replaces Key for a credential that changes, such as a JWT. It is called for each
	// request, possibly concurrently, so it should cache its result.
	KeyFunc func(context.Context) (string, error)

	// DialOptions apply to the connection of each member, and override the client's own.
	DialOptions []grpc.DialOption
}

// Client calls Pemba. It is safe for concurrent use.
type Client struct {
	members *members
	open    *openWrites
	owned   []*grpc.ClientConn

	token       Token
	contextual  *contextual  // nil for none
	conditional *conditional // nil: a conditional result is an error
	affinity    *affinity    // nil: each call chooses a member
	ownKey      *string      // nil: each write gets an automatic idempotency key

	allowGain      bool
	allowRemaining bool
	claim          attribution.Claim
}

// New returns a client that uses conn, and does not close it.
func New(conn grpc.ClientConnInterface) *Client {
	return &Client{members: newMembers(conn), open: &openWrites{}}
}

// Dial returns a client that connects to each member when it first uses it.
func Dial(config Config) (*Client, error) {
	switch {
	case len(config.Addresses) == 0:
		return nil, invalid("Config.Addresses is empty; specify at least one HOST:PORT")
	case config.Insecure && config.TLS != nil:
		return nil, invalid("Config has both TLS and Insecure; specify one of them")
	case config.Key != "" && config.KeyFunc != nil:
		return nil, invalid("Config has both Key and KeyFunc; specify one of them")
	}
	c := &Client{open: &openWrites{}}
	var conns []grpc.ClientConnInterface
	for _, address := range config.Addresses {
		if _, _, err := net.SplitHostPort(address); err != nil || strings.ContainsAny(address, "/ ") {
			return nil, errors.Join(invalid("the address %q is not HOST:PORT", address), c.Close())
		}
		conn, err := grpc.NewClient("dns:///"+address, config.dialOptions()...)
		if err != nil {
			return nil, errors.Join(err, c.Close())
		}
		conns = append(conns, conn)
		c.owned = append(c.owned, conn)
	}
	c.members = newMembers(conns...)
	return c, nil
}

func (c Config) dialOptions() []grpc.DialOption {
	transport := credentials.NewTLS(c.TLS)
	if c.Insecure {
		transport = insecure.NewCredentials()
	}
	options := []grpc.DialOption{
		grpc.WithTransportCredentials(transport), grpc.WithDisableServiceConfig(),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32)),
		// Only the client can detect a paused member, or a connection that hangs.
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 3 * time.Second}),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff:           backoff.Config{BaseDelay: retry.FirstPause, Multiplier: 1.6, Jitter: 0.2, MaxDelay: 2 * time.Second},
			MinConnectTimeout: 5 * time.Second,
		}),
	}
	key := c.KeyFunc
	if c.Key != "" {
		key = func(context.Context) (string, error) { return c.Key, nil }
	}
	if key != nil {
		options = append(options, grpc.WithPerRPCCredentials(bearer(key)))
	}
	return append(options, c.DialOptions...)
}

type bearer func(context.Context) (string, error)

func (b bearer) GetRequestMetadata(ctx context.Context, _ ...string) (map[string]string, error) {
	key, err := b(ctx)
	if err != nil {
		return nil, status.Errorf(codes.Unauthenticated, "Config.KeyFunc: %v", err)
	}
	return map[string]string{"authorization": "Bearer " + strings.TrimSpace(key)}, nil
}

func (bearer) RequireTransportSecurity() bool { return false }

// Close closes the connections that Dial made.
func (c *Client) Close() error {
	var all error
	for _, conn := range c.owned {
		all = errors.Join(all, conn.Close())
	}
	return all
}

// Conn returns a connection for generated clients, with the same members and credentials. It
// repeats a call only if that was never sent, because it cannot know which calls are idempotent.
func (c *Client) Conn() grpc.ClientConnInterface { return c.members }

// derive returns a copy of c that does not close the connections.
func (c *Client) derive() *Client {
	derived := *c
	derived.owned = nil
	return &derived
}

// Token identifies a revision. It is valid on every member, and can be stored as text.
type Token string

// AtLeast returns a client on the same connections whose reads include the revision of token.
// They need not contact the leader, and may miss later writes. An empty token means the default.
func (c *Client) AtLeast(token Token) *Client {
	derived := c.derive()
	derived.token = token
	return derived
}

// consistency is relaxed by headers.PreferAcknowledged if it is fully consistent.
func (t Token) consistency() *v1.Consistency {
	if t == "" {
		return &v1.Consistency{Requirement: &v1.Consistency_FullyConsistent{FullyConsistent: true}}
	}
	return &v1.Consistency{Requirement: &v1.Consistency_AtLeastAsFresh{AtLeastAsFresh: &v1.ZedToken{Token: string(t)}}}
}

// revision returns the token of a state that has the consistency of reads at t.
func (t Token) revision(ctx context.Context, conn grpc.ClientConnInterface) (Token, error) {
	empty := &v1.CheckBulkPermissionsRequest{Consistency: t.consistency()}
	answer, err := v1.NewPermissionsServiceClient(conn).CheckBulkPermissions(ctx, empty)
	return Token(answer.GetCheckedAt().GetToken()), err
}

// call runs attempt, which must be idempotent, with retries and failover.
func call[T any](ctx context.Context, c *Client, attempt func(grpc.ClientConnInterface) (T, error)) (result T, _ error) {
	var last error
	began := time.Now()
	mayRepeat := func(err error) bool {
		// A later retry could be applied a second time.
		keyMayExpire := time.Since(began) > retry.AutomaticKeyWindow && strings.HasPrefix(idempotencyKey(ctx), retry.AutomaticKeyPrefix)
		return retryable(err) && !keyMayExpire
	}
	var f failover
	loop := retry.Loop{MaxWait: maxRetryWait, Retryable: func(error) bool { return mayRepeat(last) }}
	err := loop.Run(ctx, func() error {
		for {
			m := c.affinity.choose(ctx, c.members, &f)
			if m == nil {
				return f.endRound(c.members.all, last)
			}
			result, last = attempt(headers.PreferAcknowledged(c.members.supervised(m, &f)))
			if m.observe(last) {
				c.affinity.release()
			}
			if last == nil || !mayRepeat(last) || ctx.Err() != nil {
				return last
			}
			f.failed(m, last)
		}
	})
	if _, ok := errors.AsType[roundError](err); ok {
		err = last
	}
	if err != last {
		err = fmt.Errorf("%w while retrying: %w", err, last)
	} else if code := status.Code(err); ctx.Err() != nil && (code == codes.Canceled || code == codes.DeadlineExceeded) {
		err = fmt.Errorf("%w: %w", ctx.Err(), err) // for errors.Is
	}
	if err != nil && strings.Contains(err.Error(), "does not look like a TLS handshake") {
		err = fmt.Errorf("%w; the server does not use TLS: set Config.Insecure", err)
	} else if err != nil && strings.Contains(err.Error(), "looked like an HTTP/1.1 header") {
		err = fmt.Errorf("%w; this is an HTTP port: use the gRPC port", err)
	}
	return result, err
}

// retryable is narrower than retry.Transient: a request that exceeds a limit would do so again.
func retryable(err error) bool {
	code := status.Code(err)
	return code == codes.Unavailable || (code == codes.ResourceExhausted && retry.RequestedPause(err) > 0)
}

// detail returns an entry of an error's metadata, or "".
func detail(err error, key string) string {
	for _, d := range status.Convert(err).Details() {
		if info, ok := d.(*errdetails.ErrorInfo); ok {
			return info.Metadata[key]
		}
	}
	return ""
}

func invalid(format string, args ...any) error {
	return status.Errorf(codes.InvalidArgument, format, args...)
}
