package portal

import (
	"context"

	"google.golang.org/protobuf/types/known/timestamppb"

	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// mailService is pemba.portal.v1.MailService.
type mailService struct {
	portalv1.UnimplementedMailServiceServer
	*Portal
}

// asksMail refuses callers who are neither operators nor administrators of a company.
func (v *view) asksMail(ctx context.Context, name string) error {
	if v.caller.Admin {
		return nil
	}
	return v.reads(ctx, name, permissionOn{v.company(), "manage_identity_providers"})
}

// GetMail returns how much mail is waiting: of the caller's company, or for operators of
// all companies.
func (s *mailService) GetMail(ctx context.Context, _ *portalv1.GetMailRequest) (*portalv1.GetMailResponse, error) {
	v, err := s.read(ctx)
	if err != nil {
		return nil, err
	}
	defer v.close()
	if err := v.asksMail(ctx, "mail.get"); err != nil {
		return nil, err
	}
	resp := &portalv1.GetMailResponse{Configured: s.config.Mailer != nil}
	if resp.Undelivered, err = v.undeliveredMails(ctx); err != nil {
		return nil, err
	}
	for doc, err := range v.snap.Documents(ctx, mailPrefix, "") {
		if err != nil {
			return nil, err
		}
		var d mailDoc
		if err := decode(doc, &d); err != nil {
			return nil, err
		}
		if !v.caller.Admin { // by the recipient, because notices are queued without a company
			version, err := v.document(userKey(v.caller.Company, d.User), &userDoc{})
			if err != nil {
				return nil, err
			}
			if version == 0 {
				continue
			}
		}
		resp.Waiting++
		if resp.OldestAt == nil || d.Made.Before(resp.OldestAt.AsTime()) {
			resp.OldestAt = timestamppb.New(d.Made)
		}
		if d.Problem != "" {
			resp.Problem = d.Problem
		}
	}
	return resp, nil
}

// SendTestMail sends a mail to the caller, or for operators to an address of their
// choice. If the mail server refuses it, the refusal is returned as a result and not as
// an error: it is what the caller wants to know.
func (s *mailService) SendTestMail(ctx context.Context, r *portalv1.SendTestMailRequest) (*portalv1.SendTestMailResponse, error) {
	to, err := s.testMailTo(ctx, r.To)
	if err != nil {
		return nil, err
	}
	resp := &portalv1.SendTestMailResponse{To: to}
	if s.config.Mailer == nil {
		resp.Problem = "no mail server is configured: start pemba serve with --smtp-addr"
		return resp, nil
	}
	err = s.send(ctx, newID(), to, "Test email from the Customer Portal", "This is the test email that you requested. Emails from "+s.publicURL()+" arrive.\n")
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	if err != nil {
		resp.Problem = cutText(err.Error(), 1_000)
	}
	return resp, nil
}

func (s *mailService) testMailTo(ctx context.Context, to string) (string, error) {
	v, err := s.newest(ctx)
	if err != nil {
		return "", err
	}
	defer v.close()
	if err := v.asksMail(ctx, "mail.test"); err != nil {
		return "", err
	}
	if v.caller.Admin {
		return email("to", to)
	}
	var d userDoc
	if _, err := v.document(userKey(v.caller.Company, v.caller.User), &d); err != nil {
		return "", err
	}
	if to != "" && to != d.Email {
		return "", invalid("to", "administrators can send the test email only to their own address, %s; omit this field", d.Email)
	}
	return d.Email, nil
}
