package portal

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/pemba-authz/pemba/internal/lib/timeparse"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// auditColumns are the columns of a CSV export.
var auditColumns = []string{
	"number", "time", "revision", "actor", "actor_name", "actor_email", "action", "target", "target_name", "service", "result",
	"sentence", "reason", "permission", "address", "agent", "request_id", "before", "after", "repeated", "hash", "previous",
}

// ExportAuditRecords streams the records that the filters select, the newest first.
func (s *auditService) ExportAuditRecords(r *portalv1.ExportAuditRecordsRequest, stream grpc.ServerStreamingServer[portalv1.ExportAuditRecordsResponse]) error {
	if r.Format != "csv" && r.Format != "ndjson" {
		return invalid("format", "%.40q is unknown; use csv or ndjson", r.Format)
	}
	filter, err := newAuditFilter(&portalv1.ListAuditRecordsRequest{
		Actor: r.Actor, Action: r.Action, Target: r.Target, Service: r.Service, Result: r.Result, Since: r.Since, Until: r.Until, Search: r.Search,
	})
	if err != nil {
		return err
	}
	ctx := stream.Context()
	p := &parts{send: func(text string) error { return stream.Send(&portalv1.ExportAuditRecordsResponse{Text: text}) }}
	e := &auditExport{auditService: s, format: r.Format, filter: filter}
	for first := true; first || !e.done; first = false {
		lines, err := e.page(ctx, first)
		if err != nil {
			return err
		}
		if first && r.Format == "csv" {
			lines = append([]string{byteOrderMark + csvLine(slices.Clone(auditColumns)...)}, lines...)
		}
		for _, line := range lines {
			if err := p.line(line); err != nil {
				return err
			}
		}
	}
	return p.flush()
}

// Limits on what an export reads at once. It holds no snapshot between pages, so a client
// that reads slowly does not keep old versions on the disk.
const (
	exportLines   = 100
	exportRecords = 10_000 // including those that the filter excludes
)

// auditExport is a running export, newest records first. Records that are written
// meanwhile do not disturb it, since it has passed their place.
type auditExport struct {
	*auditService
	format string
	filter *auditFilter
	before uint64 // where it continues; 0: with the newest record
	done   bool
}

// page returns the next lines. It fails if the caller may no longer read the log.
func (x *auditExport) page(ctx context.Context, first bool) (lines []string, err error) {
	v, err := x.acknowledged(ctx)
	if err != nil {
		return nil, err
	}
	defer v.close()
	if err := x.openAudit(ctx, v, "audit.export", "exported the audit log", first); err != nil {
		return nil, err
	}
	if first {
		if x.before, err = x.filter.locate(ctx, v); err != nil {
			return nil, err
		}
	}
	x.done = true // unless there is more than one page
	seen := 0
	var fault error
	err = v.auditEntries(ctx, x.before, func(e *auditEntry) bool {
		x.done = e.Number < x.filter.first
		if x.done {
			return false
		}
		if len(lines) == exportLines || seen == exportRecords {
			return false
		}
		seen++
		x.before = e.Number
		if x.filter.fits(e) {
			var line string
			line, fault = exportedRecord(x.format, v.auditMessage(e), &e.doc)
			lines = append(lines, line)
		}
		x.done = true // if this was the last record
		return fault == nil
	})
	return lines, errors.Join(err, fault)
}

// exportedRecord formats a record as a line of an export.
func exportedRecord(format string, r *portalv1.AuditRecord, d *entryDoc) (string, error) {
	if format == "csv" {
		return csvLine(
			strconv.FormatUint(r.Number, 10), timeparse.Format(r.Time.AsTime()), strconv.FormatUint(r.Revision, 10),
			d.Actor, d.ActorName, d.ActorEmail, r.Action, r.Target, r.TargetName, d.Service, r.Result, r.Sentence, r.Reason, r.Permission,
			r.Address, r.Agent, r.RequestId, r.Before, r.After, strconv.Itoa(d.Repeated), r.Hash, r.Previous,
		), nil
	}
	text, err := protojson.MarshalOptions{UseProtoNames: true}.Marshal(r)
	if err != nil {
		return "", fmt.Errorf("audit record %d: %w", r.Number, err)
	}
	return string(text) + "\n", nil
}

// VerifyAudit recomputes the hash chain from the stored records.
func (s *auditService) VerifyAudit(ctx context.Context, _ *portalv1.VerifyAuditRequest) (*portalv1.VerifyAuditResponse, error) {
	v, err := s.read(ctx)
	if err != nil {
		return nil, err
	}
	defer v.close()
	if err := s.openAudit(ctx, v, "audit.verify", "verified the audit log", true); err != nil {
		return nil, err
	}
	return v.verifyAudit(ctx)
}

func (v *view) verifyAudit(ctx context.Context) (*portalv1.VerifyAuditResponse, error) {
	chain := auditChain(v.caller.Company)
	state, ok, err := v.snap.Chain(chain)
	if err != nil || !ok {
		return &portalv1.VerifyAuditResponse{}, err
	}
	resp := &portalv1.VerifyAuditResponse{First: state.First}
	number := state.First
	previous := state.FloorHash
	var redactions store.RedactionCheck
	for doc, err := range v.snap.Documents(ctx, chain+"/", auditKey(chain, state.First-1)) {
		if err != nil {
			return nil, err
		}
		link, err := store.ParseLink(doc.Value)
		switch {
		case err != nil:
			resp.Fault = err.Error()
		case doc.Key != auditKey(chain, link.Number):
			resp.Fault = fmt.Sprintf("its number is %d", link.Number)
		case link.Number != number:
			resp.Fault = fmt.Sprintf("record %d is missing", number)
		case link.Previous != previous:
			resp.Fault = "its previous hash does not match the record before it"
		}
		if resp.Fault != "" {
			resp.FaultAt = number
			return resp, nil
		}
		resp.FaultAt, resp.Fault = redactions.Add(&link)
		if resp.Fault != "" {
			return resp, nil
		}
		if link.RedactedBy != 0 {
			resp.Redacted++
		}
		resp.Records++
		resp.Last = link.Number
		resp.Head = link.Hash().String()
		number++
		previous = link.Hash()
	}
	resp.FaultAt, resp.Fault = redactions.End()
	if previous != state.LastHash {
		resp.Fault = "the newest record is missing"
		resp.FaultAt = number
	}
	return resp, nil
}

// retainBatch is how many records one transaction removes at most. The store has the same
// limit.
const retainBatch = 10_000

// retain removes audit records that are older than the company's policy allows. The store
// keeps the hash of the last one removed, so that the rest can still be verified.
func (p *Portal) retain(ctx context.Context, company string) error {
	ctx = WithCaller(ctx, &Caller{Company: company})
	for {
		v, err := p.readAt(ctx, replica.Consistency{Mode: replica.FullyConsistent})
		if err != nil {
			return err
		}
		through, err := v.expired(ctx)
		v.close()
		if err != nil || through == 0 {
			return err
		}
		if _, err := p.replica.Propose(ctx, replica.Proposal{Tx: store.Transaction{
			Forget: []store.ForgetRecords{{Chain: auditChain(company), Through: through}}, Actor: "portal",
		}}); err != nil {
			return err
		}
	}
}

// expired returns the number of the last record to remove, at most retainBatch of them;
// 0: none. The newest record is always kept, because the store needs it to continue the
// chain.
func (v *view) expired(ctx context.Context) (uint64, error) {
	days, _, err := v.auditDays()
	if err != nil || days == 0 {
		return 0, err
	}
	chain := auditChain(v.caller.Company)
	state, ok, err := v.snap.Chain(chain)
	if err != nil || !ok {
		return 0, err
	}
	limit := v.portal.ConfirmedTime(v.engine.Now).AddDate(0, 0, -int(days))
	var through uint64
	for doc, err := range v.snap.Documents(ctx, chain+"/", auditKey(chain, state.First-1)) {
		if err != nil {
			return 0, err
		}
		link, err := store.ParseLink(doc.Value)
		if err != nil {
			return 0, err
		}
		if link.Time.After(v.engine.Now) { // dated by a wrong clock: it is removed with the next record
			continue
		}
		if !link.Time.Before(limit) || link.Number == state.Next-1 || (through > 0 && link.Number >= state.First+retainBatch) {
			break
		}
		through = link.Number
	}
	return through, nil
}
