// Package mail sends the portal's mails by SMTP. It does not know their content. Start
// reading at New.
package mail

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/mail"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	gomail "github.com/wneessen/go-mail"
)

// Security is how the connection to the mail server is encrypted.
type Security string

const (
	StartTLS Security = "starttls" // STARTTLS, which the server must support
	TLS      Security = "tls"      // TLS from the first byte
	Plain    Security = "none"     // no encryption; only for a server on the same machine
)

// Config describes the mail server and the sender. Addr and From are required.
type Config struct {
	Addr     string // HOST:PORT
	From     string // name@example.com, or Name <name@example.com>
	User     string // "" for a server without a login
	Password string
	OAuth    *OAuth   // nil: log in with the password
	Security Security // "": StartTLS

	// Name is the host name for the greeting, with its domain. The default is the name of
	// this host or, if that has no domain, the domain of From.
	Name string
}

// Sender sends mails. It is safe for concurrent use, because each mail has its own
// connection.
type Sender struct {
	config  Config
	host    string
	from    *mail.Address
	domain  string // domain of From, in ASCII
	tls     *tls.Config
	tokens  *tokens // nil without OAuth
	options []gomail.Option
}

// timeout is the limit for each step of the conversation with the mail server.
const timeout = 20 * time.Second

// New returns a Sender, or an error with all faults of the configuration. It does not
// connect to the mail server.
func New(c Config) (*Sender, error) {
	var faults []error
	host, portText, err := net.SplitHostPort(c.Addr)
	port, portErr := strconv.Atoi(portText)
	if err != nil || portErr != nil || host == "" {
		faults = append(faults, fmt.Errorf("the mail server %q is not HOST:PORT, such as mail.example.com:587", c.Addr))
	}
	s := &Sender{config: c, host: host, tls: &tls.Config{ServerName: host, MinVersion: tls.VersionTLS12}}
	if err := s.introduce(); err != nil {
		faults = append(faults, err)
	}
	s.options = []gomail.Option{gomail.WithPort(port), gomail.WithTimeout(timeout), gomail.WithTLSConfig(s.tls), gomail.WithHELO(s.config.Name)}
	switch c.Security {
	case "", StartTLS:
		s.options = append(s.options, gomail.WithTLSPolicy(gomail.TLSMandatory))
	case TLS:
		s.options = append(s.options, gomail.WithSSL())
	case Plain:
		s.options = append(s.options, gomail.WithTLSPolicy(gomail.NoTLS))
		if c.User != "" {
			faults = append(faults, errors.New("a password is not sent to a mail server without TLS"))
		}
	default:
		faults = append(faults, fmt.Errorf("security %q is not one of starttls, tls, none", c.Security))
	}
	switch {
	case c.OAuth != nil:
		s.tokens = &tokens{oauth: c.OAuth, client: &http.Client{Timeout: timeout}}
		s.options = append(s.options, gomail.WithSMTPAuth(gomail.SMTPAuthXOAUTH2), gomail.WithUsername(c.User))
		faults = append(faults, c.OAuth.faults()...)
		if c.User == "" {
			faults = append(faults, errors.New("OAuth requires the user name of the sending mailbox"))
		}
	case c.User != "":
		s.options = append(s.options, gomail.WithOpportunisticSMTPAuth(logins...), gomail.WithUsername(c.User), gomail.WithPassword(c.Password))
	}
	return s, errors.Join(faults...)
}

// introduce sets the sender's address, and the name for the greeting.
func (s *Sender) introduce() error {
	var err error
	if s.from, err = mail.ParseAddress(s.config.From); err != nil {
		s.config.Name = "localhost" // never used, because New fails
		return fmt.Errorf("the sender %q is not an email address", s.config.From)
	}
	from, err := address(s.from.Address)
	if err != nil {
		return err
	}
	s.from.Address = from.text
	s.domain = from.text[strings.LastIndexByte(from.text, '@')+1:]
	if s.config.Name == "" {
		host, _ := os.Hostname() // if this fails, the domain is used
		s.config.Name = helloName(host, s.domain)
	}
	if strings.ContainsAny(s.config.Name, " \t\r\n") || !ascii(s.config.Name) {
		return fmt.Errorf("the name %q is not a host name, such as portal.example.com", s.config.Name)
	}
	return nil
}

// logins are the supported login methods, the best first. All of them are used only with
// TLS.
var logins = []gomail.SMTPAuthType{
	gomail.SMTPAuthSCRAMSHA256PLUS, gomail.SMTPAuthSCRAMSHA256, gomail.SMTPAuthSCRAMSHA1PLUS, gomail.SMTPAuthSCRAMSHA1,
	gomail.SMTPAuthCramMD5, gomail.SMTPAuthPlain, gomail.SMTPAuthLogin,
}

// Refused says that the mail server will never accept a mail, so that retries are
// useless. For example, it does not know the recipient, or does not support such an
// address.
type Refused struct{ error }

// Permanent marks the error as permanent.
func (Refused) Permanent() bool { return true }

// Unwrap implements errors.Unwrap.
func (r Refused) Unwrap() error { return r.error }

// Send sends a mail. It returns when the mail server has accepted it.
func (s *Sender) Send(ctx context.Context, to, subject, text string) error {
	return s.SendNamed(ctx, rand.Text(), to, subject, text)
}

// SendNamed sends a mail with a fixed id. If the mail has to be sent again, mail programs
// recognise by the id that it is the same.
func (s *Sender) SendNamed(ctx context.Context, id, to, subject, text string) error {
	recipient, err := address(to)
	if err != nil {
		return Refused{fmt.Errorf("composing a mail: %w", err)}
	}
	m := gomail.NewMsg()
	m.FromMailAddress(s.from)
	if err := m.To(recipient.text); err != nil {
		return Refused{fmt.Errorf("composing a mail: %w", err)}
	}
	m.Subject(subject)
	m.SetDate()
	m.SetMessageIDWithValue(id + "@" + s.domain)
	m.SetBodyString(gomail.TypeTextPlain, text)
	if err := s.deliver(ctx, m, recipient.utf8 || !ascii(s.from.Address)); err != nil {
		return fmt.Errorf("sending mail through %s: %w", s.config.Addr, err)
	}
	return nil
}

// deliver sends a mail on its own connection. It always closes the connection itself,
// because the library leaves it open when the greeting, STARTTLS or the login fails. It
// also closes it when ctx ends, because the library checks ctx only while it connects.
// utf8 says that an address needs SMTPUTF8. Otherwise SMTPUTF8 is not used, because not
// every server on the way supports it.
func (s *Sender) deliver(ctx context.Context, m *gomail.Msg, utf8 bool) error {
	ctx, end := context.WithCancel(ctx)
	var closing sync.WaitGroup
	defer closing.Wait()
	defer end()
	dial := func(dialing context.Context, network, addr string) (net.Conn, error) {
		conn, err := s.dial(dialing, network, addr)
		if err == nil {
			closing.Add(1)
			context.AfterFunc(ctx, func() { defer closing.Done(); _ = conn.Close() })
		}
		return conn, err
	}
	options := append(slices.Clone(s.options), gomail.WithDialContextFunc(dial))
	if !utf8 {
		options = append(options, gomail.WithoutSMTPUTF8())
	}
	if s.tokens != nil {
		token, err := s.tokens.token(ctx)
		if err != nil {
			return fmt.Errorf("getting a token for the mail server: %w", err)
		}
		options = append(options, gomail.WithPassword(token))
	}
	client, err := gomail.NewClient(s.host, options...)
	if err != nil {
		return err
	}
	connection, err := client.DialToSMTPClientWithContext(ctx)
	if err != nil {
		return err
	}
	if has, _ := connection.Extension("SMTPUTF8"); utf8 && !has {
		_ = connection.Quit()
		if !ascii(s.from.Address) {
			return errors.New("the sender's address needs SMTPUTF8, which the mail server does not offer")
		}
		return Refused{errors.New("the mail server accepts only ASCII before the @ (it does not offer SMTPUTF8)")}
	}
	if err := transact(connection, m); err != nil {
		return err
	}
	// The mail is accepted and must not be sent again, whatever fails from here on.
	_ = connection.UpdateDeadline(time.Second)
	_ = connection.Quit()
	return nil
}

func (s *Sender) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	if s.config.Security == TLS {
		return (&tls.Dialer{Config: s.tls}).DialContext(ctx, network, addr)
	}
	return (&net.Dialer{}).DialContext(ctx, network, addr)
}
