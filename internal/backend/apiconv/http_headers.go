package apiconv

import (
	"crypto/sha256"
	"fmt"
	"net"
	"net/http"
	"net/textproto"
	"net/url"
	"slices"
	"strings"

	"github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/internal/protocol/headers"
)

// HTTPUserAgent is the metadata with the User-Agent of an HTTP request.
const HTTPUserAgent = runtime.MetadataPrefix + "user-agent"

// selectorHeaders pass on every route, because a call can refuse only a selector that reaches it.
var selectorHeaders = append(DryRunHeaders(), headers.Store, headers.At, headers.Where, headers.IDPrefix, headers.EncodedIDs, headers.Limit, headers.IfVersion)

// passedHeaders maps the canonical name of a request header to its name in the metadata.
var passedHeaders = func() map[string]string {
	ordinary := []string{
		"x-request-id", "traceparent", "tracestate", headers.IdempotencyKey, headers.Suspend, headers.Unordered, headers.AtLeast,
		headers.AllowGain, headers.AllowRemaining, headers.ChangeID, headers.ChangePart, headers.Heartbeats, headers.Passive,
		headers.OnBehalfOf, headers.Reason, headers.Prefer,
	}
	names := map[string]string{"User-Agent": HTTPUserAgent}
	for _, name := range slices.Concat(ordinary, selectorHeaders) {
		names[textproto.CanonicalMIMEHeaderKey(name)] = name
	}
	return names
}()

// PassHeader reports whether a header of a request becomes metadata of the call, and returns its
// name there. key must be canonical. Authorization and the caller's address always pass.
func PassHeader(key string) (string, bool) {
	switch {
	case strings.HasPrefix(key, "Io.spicedb."), headers.IsUnknownInHTTP(key): // the call refuses the latter
		return strings.ToLower(key), true
	case strings.HasPrefix(key, runtime.MetadataHeaderPrefix):
		name := strings.TrimPrefix(key, runtime.MetadataHeaderPrefix)
		return strings.ToLower(name), name != ""
	}
	name, ok := passedHeaders[key]
	return name, ok
}

// Metadata returns the metadata for the calls of a request, with the headers that pass selects.
// ordinary is false if grpc-gateway might decode, drop or act on one of the headers.
func Metadata(r *http.Request, pass runtime.HeaderMatcherFunc) (md metadata.MD, ordinary bool) {
	md = metadata.MD{}
	ordinary = true
	for key, values := range r.Header {
		switch key {
		case "Accept", "Accept-Encoding", "Authorization", "Connection", "Content-Length", "Content-Type":
			continue // nearly every request has these, and pass selects none
		}
		key = textproto.CanonicalMIMEHeaderKey(key)
		if key == "Te" || key == "X-Http-Method-Override" || strings.HasPrefix(key, "Grpc-") || strings.HasPrefix(key, "Io.") {
			ordinary = false
		}
		name, ok := pass(key)
		if !ok {
			continue
		}
		if earlier := md[name]; earlier != nil {
			values = slices.Concat(earlier, values)
		}
		md[name] = slices.Clip(values)
		ordinary = ordinary && printable(values)
	}
	credentials := r.Header["Authorization"]
	if len(credentials) > 0 {
		md["authorization"] = slices.Clip(credentials)
	}
	from, _, err := net.SplitHostPort(r.RemoteAddr)
	if err != nil {
		from = r.RemoteAddr
	}
	proxied := r.Header["X-Forwarded-For"]
	if len(proxied) > 0 {
		from = strings.Join(proxied, ", ") + ", " + from
	}
	md[headers.ForwardedFor] = []string{from}
	return md, ordinary && err == nil && printable(credentials) && printable(proxied)
}

// EncodeHeaders rewrites the values that gRPC does not allow as metadata. grpc-gateway would drop
// them and log an error: a list would have the objects of all tenants, and a retried write would be
// applied again.
func EncodeHeaders(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for key, values := range r.Header {
			for i, value := range values {
				if printable(values[i : i+1]) {
					continue
				}
				name, passed := PassHeader(key)
				switch {
				case slices.Contains(selectorHeaders, name):
					values[i] = strings.ReplaceAll(url.PathEscape(value), "@", "%40")
				case name == headers.IdempotencyKey:
					// Unlike percent-encoding, a digest cannot exceed MaxIdempotencyKey.
					values[i] = fmt.Sprintf("%x", sha256.Sum256([]byte(value)))
				case passed:
					values[i] = escapeUnprintable(value)
				}
			}
		}
		next.ServeHTTP(w, r)
	})
}

// escapeUnprintable percent-encodes only what it must, so that a user agent stays recognizable.
func escapeUnprintable(value string) string {
	var escaped []byte
	for _, c := range []byte(value) {
		if c < ' ' || c > '~' {
			escaped = fmt.Appendf(escaped, "%%%02X", c)
		} else {
			escaped = append(escaped, c)
		}
	}
	return string(escaped)
}

// printable reports whether gRPC allows the values in metadata.
func printable(values []string) bool {
	for _, value := range values {
		for i := range len(value) {
			if value[i] < ' ' || value[i] > '~' {
				return false
			}
		}
	}
	return true
}
