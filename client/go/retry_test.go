package changeagent

import (
	"context"
	"errors"
	"os"
	"testing"
	"time"
)

// A gateway may need 5 s to learn a new key of an issuer. This test replaces the timer, so it is not parallel.
func TestAnInvalidTokenIsTriedForTenToTwentySeconds(t *testing.T) {
	var waited time.Duration
	newTimer = func(wait time.Duration) *time.Timer { waited += wait; return time.NewTimer(0) }
	defer func() { newTimer = time.NewTimer }()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	client := Client{URLs: []string{os.Getenv("GUARDED")}, Token: func(context.Context) (string, error) { return "wrong", nil }}
	err := client.Follow(ctx, Options{Current: true}, nil)
	if !errors.Is(err, ErrDenied) || waited < 9*time.Second || waited > 20*time.Second {
		t.Fatalf("got the error %v after pauses of %v", err, waited)
	}
}
