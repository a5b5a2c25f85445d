package mail

import (
	"errors"
	"fmt"
	"io"
	"net/textproto"
	"regexp"
	"time"

	gomail "github.com/wneessen/go-mail"
	"github.com/wneessen/go-mail/smtp"
)

// acceptTimeout limits the wait for the reply to the message. It is long because servers
// scan the message first, and giving up then causes a duplicate. The caller's context
// may end the wait earlier.
const acceptTimeout = 10 * time.Minute

// transact runs one mail transaction. The library's own function hides the server's
// replies, and fails if the connection breaks after the mail was accepted.
func transact(c *smtp.Client, m *gomail.Msg) error {
	from, fromErr := m.GetSender(false)
	to, toErr := m.GetRecipients()
	if err := errors.Join(fromErr, toErr); err != nil {
		return err
	}
	var body io.WriteCloser
	for _, step := range []struct {
		name    string
		timeout time.Duration
		run     func() error
		final   func(reply) bool // nil: every failure is retried
	}{
		{"MAIL FROM", timeout, func() error { return c.Mail(from) }, nil},
		{"RCPT TO", timeout, func() error { return c.Rcpt(to[0]) }, reply.rejectsRecipient},
		{"DATA", timeout, func() (err error) { body, err = c.Data(); return err }, reply.rejectsMessage},
		{"message", timeout, func() error { _, err := m.WriteTo(body); return err }, nil},
		{"end of message", acceptTimeout, func() error { return body.Close() }, reply.rejectsMessage},
	} {
		err := c.UpdateDeadline(step.timeout)
		if err == nil {
			err = step.run()
		}
		if errors.Is(err, io.EOF) {
			return fmt.Errorf("%s: the server closed the connection: %w", step.name, err)
		}
		if err != nil {
			err = fmt.Errorf("%s: %w", step.name, err)
			if r, ok := errors.AsType[*textproto.Error](err); ok && r.Code/100 == 5 && step.final != nil && step.final(reply(*r)) {
				return Refused{err}
			}
			return err
		}
	}
	return nil
}

// reply is a 5xx reply. Only one about the recipient or the message is final. One about
// the sender applies to all mails until a setting is corrected, so they must stay queued.
type reply textproto.Error

// Enhanced status codes (RFC 3463), and words for the servers whose codes are unspecific.
var (
	anyStatus       = regexp.MustCompile(`^#?[45]\.[1-7]\.\d+\b`)
	recipientStatus = regexp.MustCompile(`^#?5\.(1\.(1|2|3|4|6|10)|2\.1)\b`)
	mailboxStatus   = regexp.MustCompile(`^#?5\.[12]\.`)
	senderStatus    = regexp.MustCompile(`^#?(4\.\d\.\d+|5\.(1\.[78]|3\.[125]|4\.5|7\.(8|9|1\d|2\d|57|60)))\b`)
	senderWords     = regexp.MustCompile(`(?i)relay|rcpthosts|sender|send ?as|sending|submission|from address|\b(un)?auth|log ?in|not verified|tls|helo|ehlo|client host|bl[ao]cklist`)
	namesInReply    = regexp.MustCompile(`\S+(@|://)\S+`)
)

func (r reply) rejectsSender() bool {
	if recipientStatus.MatchString(r.Msg) {
		return false
	}
	return senderStatus.MatchString(r.Msg) || senderWords.MatchString(namesInReply.ReplaceAllString(r.Msg, ""))
}

func (r reply) rejectsRecipient() bool {
	switch {
	case r.Code/10 == 53 || r.rejectsSender(): // 53x is about authentication
		return false
	case anyStatus.MatchString(r.Msg):
		return mailboxStatus.MatchString(r.Msg)
	}
	return r.Code == 501 || r.Code == 550 || r.Code == 551 || r.Code == 553 || r.Code == 556
}

func (r reply) rejectsMessage() bool { return r.Code/10 == 55 && !r.rejectsSender() }
