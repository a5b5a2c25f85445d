package pgwriter

import (
	"errors"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

var errAddressForm = errors.New("expected postgres://USER:PASSWORD@HOST/DATABASE with special characters " +
	"percent-encoded, or KEYWORD=VALUE pairs with single quotes around values that contain spaces")

// parseAddress parses a connection string. Its errors do not quote the string: pgx hides a
// password only where it can tell its bounds.
func parseAddress(url string) (*pgx.ConnConfig, error) {
	config, err := pgx.ParseConfig(url)
	if invalid, ok := errors.AsType[*pgconn.ParseConfigError](err); ok {
		invalid.ConnString = ""
		reason := strings.TrimPrefix(invalid.Error(), "cannot parse ``: ")
		if strings.HasPrefix(reason, "failed to parse") || reason == "invalid port" {
			return nil, errAddressForm // a syntax error quotes the text around it
		}
		return nil, errors.New(reason)
	}
	if err != nil {
		return nil, err
	}
	// After an unencoded @, the rest of a password becomes the host, which connection errors name.
	if network, _ := pgconn.NetworkAddress(config.Host, config.Port); network == "tcp" && strings.Contains(config.Host, "@") {
		return nil, errAddressForm
	}
	// A URL with another scheme becomes the name of a parameter, which the server's error quotes.
	for name := range config.RuntimeParams {
		if strings.Contains(name, "://") {
			return nil, errAddressForm
		}
	}
	return config, nil
}
