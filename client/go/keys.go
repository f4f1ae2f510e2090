package changeagent

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"
	"unicode/utf8"
)

// Absent is the cursor for PutIfKey of a key that must not exist.
const Absent = "0"

// The cluster recognizes a repeated write only for a limited time.
const writeTimeMax = 10 * time.Minute

// A Change is an entry of the log. The cluster sets ID and UnixNano.
type Change struct {
	ID          uint64            `json:"_id,omitempty"`
	UnixNano    int64             `json:"_ts,omitempty"`
	Type        uint64            `json:"type,omitempty"`
	Key         string            `json:"key,omitempty"`
	Delete      bool              `json:"delete,omitempty"`
	Tags        []string          `json:"tags,omitempty"`
	Headers     map[string]string `json:"headers,omitempty"`
	ContentType string            `json:"ctype,omitempty"`
	Data        []byte            `json:"data_base64,omitempty"`
}

// A Result describes a write that has succeeded.
type Result struct {
	ID     uint64 `json:"_id"`    // of the first change
	LastID uint64 `json:"lastId"` // of the last change
	Cursor string `json:"cursor"` // of the last change, for a condition
}

// Get returns the current value of a key, and a cursor for PutIfKey. It sees every write that was
// acknowledged before the call. If the key does not exist, it returns Absent and ErrNotFound.
func (c *Client) Get(ctx context.Context, key string) (change Change, cursor string, err error) {
	r := request{method: "GET", path: "/value?linearizable=1&key=" + url.QueryEscape(key)}
	err = c.retry(ctx, func(turn uint32) error {
		return c.send(ctx, turn, r, func(header http.Header, body io.Reader) error {
			cursor = header.Get("Changeagent-Cursor")
			var object bytes.Buffer
			_, err := object.ReadFrom(io.LimitReader(body, messageBytesMax))
			if err == nil {
				change, err = decodeChange(object.Bytes())
			}
			return err
		})
	})
	if errors.Is(err, ErrNotFound) {
		cursor = Absent
	}
	return change, cursor, err
}

// PrefixCursor returns a cursor for PutIfPrefix. Call it before you read the keys.
func (c *Client) PrefixCursor(ctx context.Context, prefix string) (string, error) {
	r := request{method: "GET", path: "/keys?linearizable=1&limit=1&prefix=" + url.QueryEscape(prefix)}
	var page struct{ Cursor string }
	err := c.retry(ctx, func(turn uint32) error { return c.send(ctx, turn, r, decodeInto(&page)) })
	return page.Cursor, err
}

// mayHaveWritten reports whether an attempt that failed with err can have taken effect.
func mayHaveWritten(err error) bool {
	switch err := err.(type) {
	case nil, permanent, unsent, untrusted:
		return false
	case *Error:
		return err.Outcome == "open" || (err.Outcome == "" && err.Status >= 500)
	}
	return true
}

func (c *Client) write(ctx context.Context, path string, body []byte) (result Result, err error) {
	var key [16]byte
	if _, err := rand.Read(key[:]); err != nil {
		return result, err
	}
	header := http.Header{"Idempotency-Key": {hex.EncodeToString(key[:])}, "Content-Type": {"application/json"}}
	r := request{method: "POST", path: path, header: header, body: body}
	ctx, cancel := context.WithTimeout(ctx, writeTimeMax)
	defer cancel()
	isOpen := false
	err = c.retry(ctx, func(turn uint32) error {
		err := c.send(ctx, turn, r, decodeInto(&result))
		isOpen = isOpen || mayHaveWritten(err)
		return err
	})
	if reply, ok := err.(*Error); err != nil && isOpen && !(ok && reply.Outcome == "final") {
		err = unknown{err}
	}
	return result, err
}

// checkTexts rejects bytes that encoding/json would silently replace.
func (c Change) checkTexts() error {
	texts := append([]string{c.Key, c.ContentType}, c.Tags...)
	for name, value := range c.Headers {
		texts = append(texts, name, value)
	}
	for _, text := range texts {
		if !utf8.ValidString(text) {
			return fmt.Errorf("changeagent: %.100q is not UTF-8; only Data can be binary", text)
		}
	}
	return nil
}

func (c *Client) post(ctx context.Context, path string, changes []Change) (Result, error) {
	type sent struct {
		Change
		Text *string `json:"data_text,omitempty"` // the gateway would store {} as the data {}
	}
	list := make([]sent, len(changes))
	for i, change := range changes {
		if err := change.checkTexts(); err != nil {
			return Result{}, err
		}
		if list[i].Change = change; len(change.Data) == 0 {
			list[i].Text = new(string)
		}
	}
	body, err := json.Marshal(map[string]any{"changes": list})
	if err != nil {
		return Result{}, err
	}
	return c.write(ctx, path, body)
}

// Put writes the changes atomically and at most once. It tries for up to ten minutes. If it fails,
// nothing was written, unless the error is ErrUnknownOutcome.
func (c *Client) Put(ctx context.Context, changes ...Change) (Result, error) {
	return c.post(ctx, "/changes", changes)
}

// PutIfPrefix is like Put, but fails with ErrConflict if a key under the prefix has changed after the cursor.
func (c *Client) PutIfPrefix(ctx context.Context, prefix, cursor string, changes ...Change) (Result, error) {
	return c.post(ctx, "/changes?if-prefix="+url.QueryEscape(prefix+"="+cursor), changes)
}

// PutIfKey is like Put, but fails with ErrConflict unless the cursor is that of the newest change of the key.
func (c *Client) PutIfKey(ctx context.Context, cursor string, change Change) (Result, error) {
	return c.post(ctx, "/changes?if-key="+url.QueryEscape(cursor), []Change{change})
}
