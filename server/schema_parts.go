package server

import (
	"context"

	"github.com/pemba-authz/pemba/internal/backend"
)

// BootstrapSchema replaces the schema of c.Replica before it is served, except for the parts
// that belong to scoped keys. It reports whether the schema changed.
func BootstrapSchema(ctx context.Context, c Config, text string) (bool, error) {
	s, err := New(Config{Replica: c.Replica, Auth: c.Auth, Logger: c.Logger})
	if err != nil {
		return false, err
	}
	defer s.Close()
	s.backend.Access.RecheckIfOld = func(context.Context) error { return nil } // there is no credential
	ctx = &backend.CallContext{Context: ctx, Call: backend.Call{Caller: "bootstrap", Role: uint8(RoleAdmin)}}
	result, err := s.backend.WriteSchema(ctx, backend.SchemaWrite{Text: text, Bootstrap: true})
	return err == nil && !result.Repeated, err
}

// scopedKeys implements backend.Config.ScopedKeys.
func (s *Server) scopedKeys() (keys []backend.ScopedKey) {
	if a := s.config.Auth; a != nil && a.file != nil {
		for _, k := range a.file.Get().keys {
			if k.Role >= RoleWrite && !k.scope.Writes("", "") && len(k.scope.Writable()) > 0 {
				keys = append(keys, backend.ScopedKey{Name: k.Name, Admin: k.Role >= RoleAdmin, Writes: k.scope.Writable()})
			}
		}
	}
	return keys
}
