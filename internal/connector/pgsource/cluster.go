package pgsource

import (
	"cmp"
	"context"

	"github.com/pemba-authz/pemba/internal/connector/pgwriter"
	"github.com/pemba-authz/pemba/internal/connector/served"
	"github.com/pemba-authz/pemba/internal/lib/retry"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// readCluster reads the document, and learns which cluster answers.
func (s *Source) readCluster(ctx context.Context) error {
	token, err := s.readDocument(ctx)
	if err == nil && token == "" { // there is no document
		err = s.watched(ctx, "Pemba", func(ctx context.Context) error {
			newest, err := pembav1.NewRevisionServiceClient(s.Client.Conn).ResolveRevision(ctx, &pembav1.ResolveRevisionRequest{})
			token = newest.GetToken().GetToken()
			return err
		})
	}
	s.served.Cluster = served.Of(token)
	return err
}

// claimant describes this process to a database that has the source. It follows load and identify.
func (s *Source) claimant(ctx context.Context) (pgwriter.Claimant, error) {
	who := pgwriter.Claimant{Claim: &s.served}
	var cleared int64 // a round that the database's cluster has completed
	var original bool
	err := s.query(ctx, s.sql("SELECT cleared, %s FROM @.state", s.isAdoptedSQL()), &cleared, &original)
	if err != nil {
		return who, err
	}
	if err := s.readCluster(ctx); err != nil { // last, so that its own rounds never appear to be missing
		return who, err
	}
	moved := s.isMovedCopy()
	if cleared > s.doc.Begun && original && !moved {
		who.Presumed = served.Unknown
	}
	who.CopyRefusal = s.checkID()
	if moved && !s.Replace {
		who.CopyRefusal = s.errMoved()
	}
	return who, nil
}

// checkCluster keeps setup and remove from changing the source of another cluster. It follows load and identify.
func (s *Source) checkCluster(ctx context.Context) error {
	who, err := s.claimant(ctx)
	if err != nil {
		return err
	}
	who.CopyRefusal = nil // they have their own rules for copies
	return s.db.Admit(ctx, who)
}

// TakeOver makes the database serve this cluster, and returns the cluster. It changes no relationship.
func (s *Source) TakeOver(ctx context.Context) (served.Cluster, error) {
	loop := retry.Loop{MaxAttempts: onceAttempts, Retryable: transient}
	err := loop.Run(ctx, func() error {
		return s.connected(ctx, func() error {
			if err := cmp.Or(s.load(ctx), s.readCluster(ctx)); err != nil {
				return err
			}
			return s.db.TakeOver(ctx, s.served.Cluster)
		})
	})
	return s.served.Cluster, err
}
