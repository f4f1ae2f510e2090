package changeagent

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
)

// A Mirror keeps the current values of some tags in memory. It always has a complete state, and never
// half a put. It is safe for concurrent use. Do not modify the slices and maps of its changes.
type Mirror struct {
	mutex   sync.RWMutex
	values  map[string]Change
	changed chan struct{}
	err     error
	isLive  atomic.Bool
}

// apply makes the pending changes visible. After a reset, they replace all values.
func (m *Mirror) apply(pending map[string]Change, isReset bool) {
	m.mutex.Lock()
	defer m.mutex.Unlock()
	if isReset {
		m.values = pending
	}
	for key, change := range pending {
		if change.Delete {
			delete(m.values, key)
		} else if !isReset {
			m.values[key] = change
		}
	}
	close(m.changed)
	m.changed = make(chan struct{})
}

func (m *Mirror) run(ctx context.Context, c *Client, options Options) {
	pending, isReset := map[string]Change{}, false
	f := c.newFollower(options, func(event Event) error {
		switch {
		case event.Kind == Reset:
			pending, isReset = map[string]Change{}, true
		case event.Kind == Live:
			m.isLive.Store(!event.Stale)
			if isReset || len(pending) > 0 {
				m.apply(pending, isReset)
				pending, isReset = map[string]Change{}, false
			}
			event.Ack()
		case event.Change.Key != "" && !isReceipt(event.Change.Key):
			pending[event.Change.Key] = event.Change
		}
		return nil
	})
	f.onEnd = func() { m.isLive.Store(false) }
	err := f.run(ctx)
	for ; m.values != nil && ctx.Err() == nil; err = f.run(ctx) {
		if reply, ok := err.(*Error); ok && reply.Code == "E_HISTORY" {
			err = errOtherCluster
		}
		c.warn(fmt.Sprint("the mirror is stale, and keeps trying: ", err))
		sleep(ctx, pause(pauseDoublingsMax))
	}
	f.close()
	m.mutex.Lock()
	defer m.mutex.Unlock()
	m.err = err
	close(m.changed)
}

// Mirror returns once it has loaded the current values, and then updates them until ctx ends,
// whatever fails. Of the options, it uses only Tags and Consumer.
func (c *Client) Mirror(ctx context.Context, options Options) (*Mirror, error) {
	m := &Mirror{changed: make(chan struct{})}
	loaded := m.changed
	go m.run(ctx, c, Options{Tags: options.Tags, Consumer: options.Consumer, Current: true, ManualAck: true})
	<-loaded
	if err := m.Err(); err != nil {
		return nil, err
	}
	return m, nil
}

// Get returns the value of a key, and whether it exists.
func (m *Mirror) Get(key string) (Change, bool) {
	m.mutex.RLock()
	defer m.mutex.RUnlock()
	change, exists := m.values[key]
	return change, exists
}

// Snapshot returns a new map with all values of one state.
func (m *Mirror) Snapshot() map[string]Change {
	m.mutex.RLock()
	defer m.mutex.RUnlock()
	values := make(map[string]Change, len(m.values))
	for key, change := range m.values {
		values[key] = change
	}
	return values
}

// Changed returns a channel that is closed at the next state, or when the mirror stops.
// Call it before you read the values, so that you miss no state in between.
func (m *Mirror) Changed() <-chan struct{} {
	m.mutex.RLock()
	defer m.mutex.RUnlock()
	return m.changed
}

// Stale reports whether the values may be old, because the mirror is not connected, is catching up, or
// its node has no leader. Client.Log has the reason.
func (m *Mirror) Stale() bool {
	return !m.isLive.Load()
}

// Err returns nil while the mirror runs, and then the error of its context. It keeps its last state.
func (m *Mirror) Err() error {
	m.mutex.RLock()
	defer m.mutex.RUnlock()
	return m.err
}

// isReceipt reports whether the key is one of changeagent.receipt, for which only a page waits.
func isReceipt(key string) bool {
	_, rest, _ := strings.Cut(key, "/")
	return strings.HasPrefix(rest, ".receipt/")
}
