package client

import (
	"fmt"

	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// Where returns l limited to the resources that filter also selects, such as those in one folder:
//
//	DocumentsWithView(ana).Where(DocumentsWithParent(plans))
//
// A lookup takes one filter, which uses the lookup's caveat context and may omit its Type.
func (l Lookup[T]) Where(filter Lookup[T]) Lookup[T] {
	if l.Filter != nil {
		filter.Filter = l.Filter // so that the lookup fails, instead of losing the first filter
	}
	l.Filter = &filter
	return l
}

// filterMessage returns nil if the lookup has no filter.
func (l Lookup[T]) filterMessage() (*pembav1.ResourceFilter, error) {
	f := l.Filter
	switch {
	case f == nil:
		return nil, nil
	case f.Filter != nil:
		return nil, invalid("the lookup has several filters; call Where once")
	case f.Type != "" && f.Type != l.Type:
		return nil, invalid("the filter selects the type %q, but the lookup lists %q", f.Type, l.Type)
	case f.Prefix != "" || len(f.Context) > 0:
		return nil, invalid("the filter has a prefix or a context; set them on the lookup")
	}
	subject, err := f.Subject.message()
	if err != nil {
		return nil, fmt.Errorf("the filter: %w", err)
	}
	return &pembav1.ResourceFilter{Relation: f.Permission, Subject: subject}, nil
}
