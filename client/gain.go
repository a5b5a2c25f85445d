package client

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/protocol/reason"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

var (
	// ErrWouldGrant matches the refusal of a delete that would give somebody access. See AllowGain.
	ErrWouldGrant = errors.New("delete refused")

	// ErrIncomplete matches the error of a delete after which its subject still has access. The
	// call's result says what was deleted. See AllowRemaining.
	ErrIncomplete = errors.New("delete incomplete")

	// ErrNotCompared matches the error of a delete that has kept what can restrict access, because
	// the server could not tell who would gain. The call's result says what was deleted. See AllowGain.
	ErrNotCompared = errors.New("delete not compared")
)

// AllowGain returns a client on the same connections whose deletes may give somebody access. They
// also delete the bans that would otherwise be kept.
func (c *Client) AllowGain() *Client {
	derived := c.derive()
	derived.allowGain = true
	return derived
}

// AllowRemaining returns a client on the same connections whose deletes succeed although their
// subject keeps access.
func (c *Client) AllowRemaining() *Client {
	derived := c.derive()
	derived.allowRemaining = true
	return derived
}

func (c *Client) withOptOuts(ctx context.Context) context.Context {
	if c.allowGain {
		ctx = withHeader(ctx, headers.AllowGain, "true")
	}
	if c.allowRemaining {
		ctx = withHeader(ctx, headers.AllowRemaining, "true")
	}
	return ctx
}

// KeptBans are the relationships of a deleted subject that stay, because somebody would gain access
// without them.
type KeptBans struct {
	Count    int
	Examples []Relationship // the first 100
}

func keptBansOf(m *pembav1.KeptBans) KeptBans {
	kept := KeptBans{Count: int(m.GetCount())}
	for _, r := range m.GetExamples() {
		kept.Examples = append(kept.Examples, relationshipOf(r))
	}
	return kept
}

// markDeleteError makes the server's verdict on a delete match its sentinel.
func markDeleteError(err error) error {
	switch {
	case err == nil:
		return nil
	case reason.WouldGrant.Matches(err):
		return fmt.Errorf("%w: %w", ErrWouldGrant, err)
	case reason.Incomplete.Matches(err):
		return fmt.Errorf("%w: %w", ErrIncomplete, err)
	case reason.NotCompared.Matches(err):
		return fmt.Errorf("%w: %w", ErrNotCompared, err)
	}
	return err
}

// fellShort reports whether a delete has failed after it deleted all that it could, which may be nothing.
func fellShort(err error) bool {
	return errors.Is(err, ErrIncomplete) || errors.Is(err, ErrNotCompared)
}

// ranToEnd reports whether a delete has a result, which an open write can still revert.
func ranToEnd(err error) bool { return err == nil || fellShort(err) }

// writtenBefore returns what a call has written before it failed. The token is "" if that is nothing.
func writtenBefore(err error) written {
	deleted, _ := strconv.Atoi(detail(err, "relationships_deleted_count")) // 0 if it is absent
	return written{token: Token(detail(err, "last_written_at")), deleted: deleted}
}
