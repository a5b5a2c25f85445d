package mail

import "testing"

// TestOutcomes fails each stage of the conversation.
func TestOutcomes(t *testing.T) {
	type answers map[string][]string
	retried := answers{
		"MAIL": {"550 no", "553 5.1.3 bad address"},
		"RCPT": {
			"530 5.7.0 no", "554 5.7.1 Access denied", "550 5.7.1 no", "550 relay not permitted", "553 5.1.8 no such domain",
			"550 5.1.0 Sender address rejected", "503 bad sequence", "504 5.5.2 need a full name", "552 too many recipients",
		},
		"DATA": {"503 bad sequence"},
		".":    {"530 no", "554 5.2.252 SendAsDenied", "550 5.7.60 no", "550 5.4.5 daily limit"},
	}
	for _, stage := range []string{"", "EHLO", "STARTTLS", "AUTH", "MAIL", "RCPT", "DATA", "."} {
		retried[stage] = append(retried[stage], hangUp, "421 closing", "451 4.3.0 later", "nonsense")
	}
	for want, stages := range map[string]answers{
		"retried": retried,
		"refused": {
			"RCPT": {"550 no such user", "550 <author@relay.example> unknown", "550 5.1.1 unknown in relay recipient table", "501 5.1.3 syntax", "550-5.2.1 mailbox\n550 5.2.1 disabled"},
			"DATA": {"554 no valid recipients"},
			".":    {"554 rejected", "554 5.7.1 spam", "552 5.3.4 too large", "550 5.1.1 unknown"},
		},
		"sent": {"RCPT": {"251 forwarded"}, "RSET": {hangUp}, "NOOP": {hangUp}, "QUIT": {hangUp, "500 no"}},
	} {
		for stage, replies := range stages {
			for _, answer := range replies {
				s, sender := serve(t, login(StartTLS), map[string]string{stage: answer})
				err := sender.Send(t.Context(), recipient, subject, text)
				s.closed()
				if (err == nil) != (want == "sent") || permanent(err) != (want == "refused") {
					t.Errorf("%q at %q: %v, permanent: %t; want it %s", answer, stage, err, permanent(err), want)
				}
			}
		}
	}
}
