package portal

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// auditService is pemba.portal.v1.AuditService. This file reads the log, audit_filter.go
// selects records, audit_export.go exports and verifies them, and audit_access.go
// explains who has access to what.
type auditService struct {
	portalv1.UnimplementedAuditServiceServer
	*Portal
}

// auditEntry is a record of an audit log.
type auditEntry struct {
	store.Link
	doc entryDoc
}

// auditScan is how many records one request reads at most. If they do not fill a page,
// the page says where to continue.
const auditScan = 50_000

// auditEntries visits the records of the caller's company, newest first, beginning before
// a number (0: with the newest).
func (v *view) auditEntries(ctx context.Context, before uint64, visit func(*auditEntry) (more bool)) error {
	chain := auditChain(v.caller.Company)
	state, ok, err := v.snap.Chain(chain)
	if err != nil || !ok || (before > 0 && before <= state.First) {
		return err
	}
	key := ""
	if before > 0 {
		key = auditKey(chain, before)
	}
	for doc, err := range v.snap.DocumentsBackward(ctx, chain+"/", key) {
		if err != nil {
			return err
		}
		e, err := readEntry(doc)
		if err != nil {
			return err
		}
		if !visit(e) || e.Number == state.First { // earlier records were removed
			return nil
		}
	}
	return nil
}

func auditKey(chain string, number uint64) string { return fmt.Sprintf("%s/%016x", chain, number) }

func readEntry(doc store.Document) (*auditEntry, error) {
	link, err := store.ParseLink(doc.Value)
	if err != nil {
		return nil, fmt.Errorf("audit record %q: %w", doc.Key, err)
	}
	e := &auditEntry{Link: link}
	return e, decode(store.Document{Key: doc.Key, Value: link.Record}, &e.doc)
}

// auditPage returns a page of the records that fit, newest first. Without a cursor it
// begins before the given number (0: with the newest). Records before first never
// fit.
func (v *view) auditPage(ctx context.Context, p *portalv1.Paging, before, first uint64, fits func(*auditEntry) bool) ([]*portalv1.AuditRecord, *portalv1.Page, error) {
	size, err := pageSize(p)
	if err != nil {
		return nil, nil, err
	}
	_, id, err := readCursor(p)
	if err != nil {
		return nil, nil, err
	}
	goesOn := id != ""
	if goesOn {
		if before, err = strconv.ParseUint(id, 10, 64); err != nil {
			return nil, nil, invalid("paging.cursor", "not a valid page token for this list")
		}
	}
	var out []*portalv1.AuditRecord
	var next string
	seen := 0
	last := uint64(0)
	err = v.auditEntries(ctx, before, func(e *auditEntry) bool {
		past := e.Number < first
		switch {
		case past && (len(out) > 0 || goesOn || seen == auditScan):
			return false // the first page still looks at older ones, to know which filter excludes most
		case len(out) == size || seen == auditScan:
			next = cursorAfter("", strconv.FormatUint(last, 10))
			return false
		}
		seen++
		last = e.Number
		if fits(e) {
			out = append(out, v.auditMessage(e))
		}
		return true
	})
	page := v.page(next, 0)
	if !goesOn && next == "" {
		page.Total = uint64(len(out))
	}
	return out, page, err
}

// acts reports whether an actor is an active user now. It is false for keys and anonymous
// callers.
func (v *view) acts(actor string) bool {
	in, err := v.has(v.company(), "pool_user", subject(user(actor), ""))
	if err != nil || !in {
		return false
	}
	active, err := v.active(actor)
	return err == nil && active
}

// auditMessage converts a record for the API.
func (v *view) auditMessage(e *auditEntry) *portalv1.AuditRecord {
	d := &e.doc
	given, surname, _ := strings.Cut(d.ActorName, " ")
	return &portalv1.AuditRecord{
		Number: e.Number, Time: timestamppb.New(e.Time), Revision: uint64(e.Revision),
		ZedToken: &v1.ZedToken{Token: v.portal.replica.Token(e.Revision)},
		Actor:    &portalv1.Person{Id: d.Actor, Email: d.ActorEmail, GivenName: given, Surname: surname, Active: v.acts(d.Actor)},
		Action:   d.Action, Target: d.Target, TargetName: d.TargetName, Service: serviceNumber(d.Service), Result: d.Result,
		Sentence: d.Sentence, Address: d.Address, Agent: d.Agent, RequestId: d.RequestID, Before: string(d.Before), After: string(d.After),
		Why: d.Why, Reason: d.Reason, Repeated: uint32(d.Repeated), Permission: d.Permission,
		Hash: e.Hash().String(), Previous: e.Previous.String(), RedactedBy: e.RedactedBy,
	}
}

// ListAuditRecords returns the records that the filters select. Opening the log is itself
// recorded, but not each further page.
func (s *auditService) ListAuditRecords(ctx context.Context, r *portalv1.ListAuditRecordsRequest) (*portalv1.ListAuditRecordsResponse, error) {
	filter, err := newAuditFilter(r)
	if err != nil {
		return nil, err
	}
	v, err := s.read(ctx)
	if err != nil {
		return nil, err
	}
	defer v.close()
	if err := s.openAudit(ctx, v, "audit.open", "opened the audit log", r.GetPaging().GetCursor() == ""); err != nil {
		return nil, err
	}
	before, err := filter.locate(ctx, v)
	if err != nil {
		return nil, err
	}
	resp := &portalv1.ListAuditRecordsResponse{}
	if resp.Records, resp.Page, err = v.auditPage(ctx, r.Paging, before, filter.first, filter.fits); err != nil {
		return nil, err
	}
	if len(resp.Records) == 0 && resp.Page.Next == "" {
		resp.Excluding = filter.excludingMost()
	}
	policies, _, err := v.auditDays()
	if err != nil {
		return nil, err
	}
	resp.RetentionDays = policies
	return resp, v.ends(resp)
}

// auditDays returns how long the caller's company keeps its audit log, in days; 0:
// forever.
func (v *view) auditDays() (uint32, store.Revision, error) {
	var d struct {
		AuditDays uint32 `json:"audit_days"`
	}
	version, err := v.document(policiesKey(v.caller.Company), &d)
	return d.AuditDays, version, err
}

// ends fills in the time of the oldest record and the number of the newest.
func (v *view) ends(resp *portalv1.ListAuditRecordsResponse) error {
	chain := auditChain(v.caller.Company)
	state, ok, err := v.snap.Chain(chain)
	if err != nil || !ok {
		return err
	}
	resp.Newest = state.Next - 1
	doc, ok, err := v.snap.Document(auditKey(chain, state.First))
	if err != nil || !ok {
		return err
	}
	e, err := readEntry(doc)
	if err == nil {
		resp.RetainedSince = timestamppb.New(e.Time)
	}
	return err
}

// openAudit refuses callers who may not read the audit log, and records that it was
// opened if note is set.
func (s *auditService) openAudit(ctx context.Context, v *view, name, sentence string, note bool) error {
	a := &action{name: name, on: v.company(), permission: "read_audit"}
	if err := v.need(ctx, a.on, a.permission); err != nil {
		s.refused(ctx, a, err)
		return err
	}
	if note {
		e := v.entry(name, a.on.String(), "the audit log")
		e.Sentence = sentence
		e.Result = resultAllowed
		e.Permission = a.on.String() + "#" + a.permission
		s.notes.add(v.caller.Company, e)
	}
	return nil
}

// GetAuditRecord returns one record.
func (s *auditService) GetAuditRecord(ctx context.Context, r *portalv1.GetAuditRecordRequest) (*portalv1.GetAuditRecordResponse, error) {
	v, err := s.read(ctx)
	if err != nil {
		return nil, err
	}
	defer v.close()
	if err := s.openAudit(ctx, v, "audit.open", "opened a record of the audit log", false); err != nil {
		return nil, err
	}
	doc, ok, err := v.snap.Document(auditKey(auditChain(v.caller.Company), r.Number))
	if err != nil {
		return nil, err
	}
	if !ok {
		return nil, notFound("audit record", strconv.FormatUint(r.Number, 10))
	}
	e, err := readEntry(doc)
	if err != nil {
		return nil, err
	}
	return &portalv1.GetAuditRecordResponse{Record: v.auditMessage(e)}, nil
}
