package apiconv

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"iter"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/pemba-authz/pemba/internal/request/unread"
)

// The gateways read neither the query of a write nor the body of a DELETE. So even a field that the
// request has, such as ?dryRun=true, would be ignored there.

// deleteBodyKey is the context key for the *deleteBody of a request.
type deleteBodyKey struct{}

// keepDeleteBody records the body of a DELETE while the gateway discards it, which precedes the call.
func keepDeleteBody(ctx context.Context, r *http.Request, body *BoundedBody) context.Context {
	overridden := strings.EqualFold(r.Header.Get("X-Http-Method-Override"), http.MethodDelete) && r.Header.Get("Content-Type") == "application/x-www-form-urlencoded"
	if r.Method != http.MethodDelete && !overridden {
		return ctx
	}
	kept := &deleteBody{from: body}
	body.ReadCloser = struct {
		io.Reader
		io.Closer
	}{io.TeeReader(body.ReadCloser, kept), body.ReadCloser}
	return context.WithValue(ctx, deleteBodyKey{}, kept)
}

// deleteBody is what has been read of the body of a DELETE.
type deleteBody struct {
	bytes.Buffer
	from *BoundedBody
}

// checkUnread refuses what a write must not ignore in its query, or in the body of a DELETE.
func checkUnread(ctx context.Context, request protoreflect.Message) error {
	query, _ := ctx.Value(queryKey{}).(string)
	for name, value := range parameters(query) {
		if signsURL(name) {
			continue
		}
		if why := objectionToUnread(request, name, value); why != "" {
			return refusal(fmt.Sprintf("query parameter %.200q", name), why, request.Descriptor())
		}
	}
	if body, ok := ctx.Value(deleteBodyKey{}).(*deleteBody); ok {
		if stalled, ok := body.from.Fault.(*unread.StalledError); ok {
			return stalled // the gateway ignores the error, but the missing part may forbid the delete
		}
		for name, value := range bodyFields(body.Bytes()) {
			if why := objectionToUnread(request, name, value); why != "" {
				return refusal(fmt.Sprintf("field %.200q in the body", name), why, request.Descriptor())
			}
		}
	}
	return nil
}

// signsURL reports whether a query parameter is the expiration of a signed URL, not that of a grant.
func signsURL(name string) bool {
	return name == "Expires" || name == "X-Amz-Expires" || name == "X-Goog-Expires"
}

// DryRunHeaders are how other APIs ask for a dry run. No write supports them.
func DryRunHeaders() []string { return []string{"dry-run", "x-dry-run"} }

func objectionToUnread(request protoreflect.Message, name string, value any) string {
	m := request.Descriptor()
	f := fieldByName(m, name)
	if f != nil && f.Message() == nil && request.Has(f) && request.Get(f).String() == fmt.Sprint(value) {
		return "" // it repeats the path or the body
	}
	outside := place{filter: filterOf(request)} // proxies add parameters, so not even a flat filter extends to them
	why := outside.objection(m, map[string]any{name: value}, name)
	if f != nil && (why != "" || (hasValue(value) && !parseFieldName(name).annotates())) {
		return "a write reads only its path and, unless it is a DELETE, its body"
	}
	return why
}

// CheckPlainQuery refuses a request for a dry run or a guard in the query of a write that has no
// request message.
func CheckPlainQuery(rawQuery string) error {
	for name, value := range parameters(rawQuery) {
		if why := unmetRequest(parseFieldName(name), value, nestedOptions); why != "" {
			return status.Errorf(codes.InvalidArgument, "query parameter %.200q: %s; omit it. Nothing was written", name, why)
		}
	}
	return nil
}

// bodyFields yields the fields of a JSON object, or else of a form.
func bodyFields(body []byte) iter.Seq2[string, any] {
	var object map[string]any
	if json.Unmarshal(body, &object) != nil {
		return parameters(string(body))
	}
	return func(yield func(string, any) bool) {
		for _, name := range slices.Sorted(maps.Keys(object)) {
			if !yield(name, object[name]) {
				return
			}
		}
	}
}

// parameters yields a query as JSON fields: a.b=1 and a[b]=1 are the object a. Unlike url.ParseQuery,
// it keeps malformed parameters, and tells the flag ?dryRun from the empty ?dryRun=.
func parameters(query string) iter.Seq2[string, any] {
	return func(yield func(string, any) bool) {
		for parameter := range strings.FieldsFuncSeq(query, func(c rune) bool { return c == '&' || c == ';' }) {
			path, text, assigned := strings.Cut(parameter, "=")
			var value any = true
			if assigned {
				value = parameterValue(unescaped(text))
			}
			names := strings.SplitN(brackets.Replace(unescaped(path)), ".", nestedOptions+1)
			for _, name := range slices.Backward(names[1:]) {
				if name != "" { // a[] is the list a
					value = map[string]any{name: value}
				}
			}
			if !yield(names[0], value) {
				return
			}
		}
	}
}

var brackets = strings.NewReplacer("[", ".", "]", "")

func unescaped(text string) string {
	if plain, err := url.QueryUnescape(text); err == nil {
		return plain
	}
	return text
}

func parameterValue(text string) any {
	switch strings.ToLower(text) {
	case "true":
		return true
	case "false":
		return false
	case "0":
		return 0.0
	}
	return text
}
