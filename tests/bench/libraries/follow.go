// follow.go catches up as a new worker through a gateway, as ../rivals/consuming.py describes.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	"changeagent"
)

func main() {
	left, err := strconv.Atoi(os.Args[3])
	if err != nil {
		log.Fatal(err)
	}
	begin, before, done := time.Now(), cpuSeconds(), errors.New("done")
	client := changeagent.Client{URLs: os.Args[1:2]}
	options := changeagent.Options{Tags: strings.Fields(os.Args[2]), Consumer: fmt.Sprint("t0.", begin.UnixNano())}
	var last uint64
	err = client.Follow(context.Background(), options, func(event changeagent.Event) error {
		if event.Kind != changeagent.Changed {
			return nil
		}
		if event.Change.ID <= last || len(event.Change.Data) == 0 {
			return fmt.Errorf("after change %d came %+v", last, event.Change)
		}
		last = event.Change.ID
		if left--; left == 0 {
			return done
		}
		return nil
	})
	if !errors.Is(err, done) {
		log.Fatal(err)
	}
	fmt.Println(time.Since(begin).Seconds(), cpuSeconds()-before)
}
