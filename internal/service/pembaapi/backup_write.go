package pembaapi

import (
	"context"
	"errors"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/backup"
	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// backupStep is the number of relationships between two pauses.
const backupStep = 128

// WriteBackup writes a snapshot as a backup, without revoked credentials and without
// relationships that have expired at now. It sets the format and the schema of head.
func WriteBackup(ctx context.Context, w *backup.Writer, snap *store.Snapshot, head backup.Head, now time.Time, revoked backend.RevokedFunc) error {
	stores, err := openfga.HasStores(ctx, snap)
	if err != nil {
		return err
	}
	head.Format = backup.FormatFor(stores)
	if current, err := snap.Schema(); err == nil {
		head.Schema = current.Source()
	} else if errors.Is(err, store.ErrNoSchema) {
		head.Format = backup.FormatStores // the first that needs no schema
	} else {
		return err
	}
	for _, err := range snap.Documents(ctx, apiconv.ErasedDocuments, "") {
		if err != nil {
			return err
		}
		head.Format = backup.FormatRedactions
	}
	if err := w.Begin(head); err != nil {
		return err
	}
	if err := writeBackupDocuments(ctx, w, snap, head.BackupKey, revoked); err != nil {
		return err
	}
	return w.Finish(func(yield func(engine.Relationship, error) bool) {
		pause := backend.Deferrable(ctx)
		n := 0
		for r, err := range snap.CheckedRelationships(ctx) {
			n++
			if err == nil && n%backupStep == 0 {
				err = pause()
			}
			if (err != nil || r.Trait.Alive(now)) && !yield(r, err) {
				return
			}
		}
	})
}

// writeBackupDocuments writes the sealed documents, encrypted, and then the open ones.
func writeBackupDocuments(ctx context.Context, w *backup.Writer, snap *store.Snapshot, publicKey string, revoked backend.RevokedFunc) error {
	to, err := recipient(publicKey)
	if err != nil {
		return err
	}
	e := &documentExport{ctx: ctx, revoked: revoked, snap: &replica.Snapshot{Snapshot: snap}, send: func(page *pembav1.ExportDocumentsResponse) error {
		if err := w.Document(&backup.Line{Sealed: page.Sealed, Count: int64(page.SealedDocuments)}); err != nil {
			return err
		}
		for _, d := range page.Documents {
			if err := w.Document(&backup.Line{Document: &backup.Document{Key: d.Key, Chain: d.Chain, Value: d.Value}}); err != nil {
				return err
			}
		}
		return nil
	}}
	if err := e.sealed(to); err != nil {
		return err
	}
	return e.open()
}
