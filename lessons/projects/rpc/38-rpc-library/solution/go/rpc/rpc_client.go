// The client's side of the library: turns one call into as many attempts as it needs.

package rpc

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"
)

const (
	// firstAttemptTimeout doubles after each timeout, in case the server is slow.
	firstAttemptTimeout = 500 * time.Millisecond
	// firstBackoff is the longest pause before the first retry. It doubles up to backoffMax.
	firstBackoff = 20 * time.Millisecond
	backoffMax   = time.Second
	// sessionsPerCall is the number of refused sessions after which a call fails.
	sessionsPerCall = 2
)

// A Client makes calls to one server. Several goroutines may use it at the same time.
type Client struct {
	connection *Connection

	mu         sync.Mutex // Guards the fields below.
	session    string     // Empty while no session is open.
	lastNumber uint64
}

// NewClient returns a client whose calls share the connection.
func NewClient(connection *Connection) *Client {
	return &Client{connection: connection}
}

// Call runs an idempotent method. It encodes params, a struct or a map, and decodes the result into
// the value that result points to. It fails with the server's Error, or with ErrOutcomeUnknown.
// The context must have a deadline.
func (c *Client) Call(ctx context.Context, method string, params, result any) error {
	encoded, err := json.Marshal(params)
	if err != nil {
		return err
	}

	_, err = c.send(ctx, Request{Method: method, Params: encoded}, result)
	return err
}

// CallOnce is like Call, but the method runs at most once, so it need not be idempotent.
func (c *Client) CallOnce(ctx context.Context, method string, params, result any) error {
	encoded, err := json.Marshal(params)
	if err != nil {
		return err
	}

	for i := 0; i < sessionsPerCall; i++ {
		token, err := c.nextToken(ctx)
		if err != nil {
			return err
		}

		request := Request{Method: method, Params: encoded, Token: &token}
		attempts, err := c.send(ctx, request, result)
		if !hasCode(err, CodeUnknownToken) {
			return err
		}
		c.dropSession(token.Session)

		// An earlier attempt may have run, and a new token would run the call again.
		if attempts > 1 {
			break
		}
	}
	return fmt.Errorf("%w: the server refused the token", ErrOutcomeUnknown)
}

// nextToken returns a new token, and opens a session if necessary.
func (c *Client) nextToken(ctx context.Context) (Token, error) {
	c.mu.Lock()
	c.lastNumber++
	token := Token{Session: c.session, Number: c.lastNumber}
	c.mu.Unlock()

	if token.Session != "" {
		return token, nil
	}

	// Holding the lock during this request could block other calls past their deadlines. Instead,
	// concurrent calls may each open a session, which is harmless.
	if _, err := c.send(ctx, Request{Method: methodOpenSession}, &token.Session); err != nil {
		return Token{}, err
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.session = token.Session
	return token, nil
}

// dropSession discards a refused session, unless another call has already replaced it.
func (c *Client) dropSession(session string) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.session == session {
		c.session = ""
	}
}

// send repeats a request until it has a final response, or ctx is done.
func (c *Client) send(ctx context.Context, request Request, result any) (attempts int, err error) {
	deadline, ok := ctx.Deadline()
	if !ok {
		return 0, errors.New("the context has no deadline")
	}

	timeout := firstAttemptTimeout
	backoff := firstBackoff
	for {
		request.TimeoutMS = time.Until(deadline).Milliseconds()
		if request.TimeoutMS <= 0 || ctx.Err() != nil {
			return attempts, fmt.Errorf("%w after %d attempts", ErrOutcomeUnknown, attempts)
		}

		attempts++
		started := time.Now()
		err := c.attempt(ctx, request, timeout, result)
		if !errors.Is(err, ErrNoResponse) && !hasCode(err, CodeInProgress) {
			return attempts, err
		}
		if time.Since(started) >= timeout {
			timeout *= 2
		}

		c.pause(ctx, backoff)
		backoff *= 2
		if backoff > backoffMax {
			backoff = backoffMax
		}
	}
}

func (c *Client) attempt(
	ctx context.Context, request Request, timeout time.Duration, result any,
) error {
	// A derived context ends no later than its parent, so an attempt cannot overrun the deadline.
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	response, err := c.connection.Exchange(ctx, request)
	if err != nil {
		return err
	}
	return response.decode(result)
}

// pause waits for a random time up to backoff, which adds jitter, or until ctx is done.
func (c *Client) pause(ctx context.Context, backoff time.Duration) {
	select {
	case <-time.After(rand.N(backoff)):
	case <-ctx.Done():
	}
}
