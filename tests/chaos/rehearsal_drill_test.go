//go:build linux

package chaos

import (
	"context"
	"errors"
	"os/exec"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/testenv"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

const readerRules = "name: app\nrules: [{gives: folder#reader@person, table: readers, resource: folder, subject: login}]"

// drillBesideProduction restores a backup whose source is two hours old, and points the copy's
// connectors at production's database while production's own is being restarted.
func (r *rehearsal) drillBesideProduction() {
	r.t.Log("== a drill beside production")
	r.execSQL("CREATE TABLE readers (folder text, login text); INSERT INTO readers VALUES ('plans', 'ana'), ('plans', 'bo')")
	r.run(r.inProduction("source", "setup", r.writeFile("app.yaml", readerRules), "--url", r.postgres)...)
	stop := r.startSource()
	r.expectReader("ana", "allow")
	testenv.Eventually(r.t, "the source has the default limit", func() bool {
		return r.sourceDocument().Value.GetStructValue().Fields["max_staleness"] != nil
	})
	stop()
	r.dateSourceBack(2 * time.Hour)
	r.awaitRange(r.backupLocation())

	drill := r.path("drill")
	r.run("backup", "restore", r.backupLocation(), "--data-dir", drill, "--new-cluster")
	r.run("check", "folder:plans", "open", "person:ana", "--data-dir", drill)
	r.expectRefusal("source", "follow", "app", "--url", r.postgres, "--once", "--data-dir", drill)
	r.expectRefusal("sync", "postgres", "--url", r.postgres, "--schema", r.main.name, "--follow", "flag#lit@person", "--once", "--data-dir", drill)

	defer r.startSource()()
	r.execSQL("DELETE FROM readers WHERE login = 'ana'")
	r.expectReader("ana", "deny")
	r.expectCopies()
}

// sourceMovesToRestore is the step of docs/operate/disaster-recovery.md. The syncs need none, because
// they have kept running.
func (r *rehearsal) sourceMovesToRestore() {
	follow := []string{"source", "follow", "app", "--url", r.postgres}
	r.execSQL("DELETE FROM readers WHERE login = 'bo'")
	r.expectRefusal(r.inProduction(append(follow, "--once")...)...)
	r.run(r.inProduction(append(follow, "--take-over")...)...)
	defer r.startSource()()
	r.expectReader("bo", "deny")
}

func (r *rehearsal) inProduction(args ...string) []string {
	return append(args, "--endpoint", r.haproxy.address, "--ca", r.path("api", "ca.crt"), "--token", r.keys["admin"])
}

func (r *rehearsal) execSQL(statements string) {
	db, err := pgx.Connect(r.t.Context(), r.postgres)
	r.must(err)
	_, err = db.Exec(r.t.Context(), statements)
	r.must(errors.Join(err, db.Close(r.t.Context())))
}

func (r *rehearsal) startSource() (stop func()) {
	ctx, cancel := context.WithCancel(r.t.Context())
	cmd := exec.CommandContext(ctx, r.nodes[0].program, r.inProduction("source", "follow", "app", "--url", r.postgres)...)
	cmd.Stderr = r.t.Output()
	testenv.Bind(cmd)
	r.must(cmd.Start())
	return func() {
		cancel()
		_ = cmd.Wait() // the context has killed it
	}
}

func (r *rehearsal) sourceDocument() *pembav1.Document {
	request := &pembav1.GetDocumentRequest{Consistency: cli.ConsistencyAt(""), Key: "pemba-source/app"}
	found, err := pembav1.NewDocumentServiceClient(r.clients[0].conn).GetDocument(r.t.Context(), request)
	r.must(err)
	return found.Document
}

// dateSourceBack saves the wait for the default limit.
func (r *rehearsal) dateSourceBack(age time.Duration) {
	r.expect(func() error { // the killed connector's last write may still arrive
		d := r.sourceDocument()
		position := d.Value.GetStructValue().Fields["position"].GetStructValue()
		position.Fields["time"] = structpb.NewStringValue(time.Now().Add(-age).Format(time.RFC3339))
		update := &pembav1.DocumentUpdate{
			Operation: pembav1.DocumentUpdate_OPERATION_WRITE, DocumentClass: pembav1.DocumentClass_DOCUMENT_CLASS_OPEN,
			Key: d.Key, Value: d.Value, IfVersion: &d.Version,
		}
		request := &pembav1.WriteTransactionRequest{DocumentUpdates: []*pembav1.DocumentUpdate{update}}
		_, err := pembav1.NewTransactionServiceClient(r.clients[0].conn).WriteTransaction(r.t.Context(), request)
		return err
	})
}

func (r *rehearsal) expectReader(login, want string) {
	r.t.Helper()
	r.expect(func() error {
		out, err := r.try(r.inProduction("check", "folder:plans", "open", "person:"+login, "--exit-status=false")...)
		if err == nil && !strings.HasPrefix(out, want) {
			return errors.New(login + " has the answer " + out)
		}
		return err
	})
}

func (r *rehearsal) expectRefusal(args ...string) {
	r.t.Helper()
	if _, err := r.try(args...); err == nil || !strings.Contains(err.Error(), "--take-over") {
		r.t.Errorf("pemba %s %s of another cluster ended with %v", args[0], args[1], err)
	}
}
