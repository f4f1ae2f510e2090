// The Go worker of kit/workers.py: NAME URL... It reads its token from $TOKEN_FILE, if that is set.
package main

import (
	"changeagent"
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	client := &changeagent.Client{URLs: os.Args[2:]}
	if path := os.Getenv("TOKEN_FILE"); path != "" {
		client.Token = func(context.Context) (string, error) {
			token, err := os.ReadFile(path)
			return string(token), err
		}
	}
	err := client.Follow(ctx, changeagent.Options{Consumer: os.Args[1]}, func(event changeagent.Event) (err error) {
		if event.Kind == changeagent.Changed {
			ms, _ := strconv.Atoi(strings.TrimSpace(string(event.Change.Data)))
			time.Sleep(time.Duration(ms) * time.Millisecond)
			_, err = fmt.Println(event.Change.ID)
		}
		return err
	})
	if ctx.Err() == nil {
		log.Print(err)
	}
}
