package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"server/cluster"
)

const (
	// attemptTimeout limits the wait for one node of the database. After it, the next one is tried.
	attemptTimeout = 1500 * time.Millisecond
	// commandTimeout limits all attempts of a command. It is long enough for an election.
	commandTimeout = 8 * time.Second
	// sessionsMax limits the concurrent changes. Further ones wait.
	sessionsMax = 16
	// valueBytesMax is the database's limit on a value.
	valueBytesMax = 1 << 20
)

// A Database is a client of the database. Several goroutines may use it at the same time.
type Database struct {
	addresses []string
	preferred uint32        // The index of the address to try next. Accessed atomically.
	sessions  chan *session // The idle ones.
}

// A session is a client of ONCE, and so runs one command at a time.
type session struct {
	client string
	number uint64
}

type reply struct {
	value  string
	exists bool // False for null.
}

// NewDatabase returns a client for the nodes at these addresses.
func NewDatabase(addresses []string) *Database {
	// Random names keep a restarted server from reusing the numbers of its earlier commands.
	sessions := make(chan *session, sessionsMax)
	for i := 0; i < sessionsMax; i++ {
		sessions <- &session{client: fmt.Sprintf("files-%016x", rand.Uint64())}
	}
	return &Database{addresses: addresses, sessions: sessions}
}

// Get returns the key's value, and whether the key exists.
func (d *Database) Get(ctx context.Context, key string) (string, bool, error) {
	result, err := d.send(ctx, "GET", key)
	return result.value, result.exists, err
}

// Set stores a value. After an error, the outcome is unknown.
func (d *Database) Set(ctx context.Context, key, value string) error {
	return d.change(ctx, "SET", key, value)
}

// Delete removes a key. After an error, the outcome is unknown.
func (d *Database) Delete(ctx context.Context, key string) error {
	return d.change(ctx, "DEL", key)
}

// change uses ONCE, because even a repeated SET could undo another client's later change.
func (d *Database) change(ctx context.Context, command ...string) error {
	var current *session
	select {
	case current = <-d.sessions:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { d.sessions <- current }()

	current.number++
	prefix := []string{"ONCE", current.client, strconv.FormatUint(current.number, 10)}
	_, err := d.send(ctx, append(prefix, command...)...)
	return err
}

// send repeats a command on one node after another, until it succeeds.
func (d *Database) send(ctx context.Context, command ...string) (reply, error) {
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()

	var backoff cluster.Backoff
	for {
		index := atomic.LoadUint32(&d.preferred)
		result, err := exchange(d.addresses[index], command)
		if err == nil {
			return result, nil
		}

		// Commands that fail together advance the index only once.
		atomic.CompareAndSwapUint32(&d.preferred, index, (index+1)%uint32(len(d.addresses)))
		if !backoff.Wait(ctx) {
			return reply{}, fmt.Errorf("the database is unavailable: %w", err)
		}
	}
}

// exchange makes one attempt. On a new connection, it cannot get the late reply to another one.
func exchange(address string, command []string) (reply, error) {
	dialer := net.Dialer{Deadline: time.Now().Add(attemptTimeout)}
	conn, err := dialer.Dial("tcp", address)
	if err != nil {
		return reply{}, err
	}
	defer conn.Close()
	if err := conn.SetDeadline(dialer.Deadline); err != nil {
		return reply{}, err
	}

	var request strings.Builder
	fmt.Fprintf(&request, "*%d\r\n", len(command))
	for _, part := range command {
		fmt.Fprintf(&request, "$%d\r\n%s\r\n", len(part), part)
	}
	if _, err := io.WriteString(conn, request.String()); err != nil {
		return reply{}, err
	}
	return readReply(bufio.NewReader(conn))
}

// readReply reads a reply other than an array. It returns an error reply as an error.
func readReply(reader *bufio.Reader) (reply, error) {
	line, err := reader.ReadString('\n')
	if err != nil {
		return reply{}, err
	}
	text := strings.TrimSuffix(line[1:], "\r\n")

	switch line[0] {
	case '+', ':':
		return reply{value: text, exists: true}, nil
	case '-':
		return reply{}, errors.New(text)
	case '$':
		return readString(reader, text)
	default:
		return reply{}, fmt.Errorf("unexpected reply %q", line)
	}
}

func readString(reader io.Reader, lengthText string) (reply, error) {
	length, err := strconv.Atoi(lengthText)
	if err != nil || length < -1 || length > valueBytesMax {
		return reply{}, fmt.Errorf("invalid length %q", lengthText)
	}
	if length == -1 {
		return reply{}, nil
	}

	data := make([]byte, length+len("\r\n"))
	if _, err := io.ReadFull(reader, data); err != nil {
		return reply{}, err
	}
	return reply{value: string(data[:length]), exists: true}, nil
}
