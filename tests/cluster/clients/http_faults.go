// The Go clients of http_faults.py: copy|worker CONSUMER TAG TOKEN_FILE URL...
package main

import (
	"changeagent"
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
)

func summarize(rows map[string]changeagent.Change) string {
	sum := 0
	for key, row := range rows {
		number, _ := strconv.Atoi(key)
		value, _ := strconv.Atoi(string(row.Data))
		sum += (number + 1) * value
	}
	return fmt.Sprintf("%s %d %d", rows["0"].Data, len(rows), sum)
}

func main() {
	ctx, options := context.Background(), changeagent.Options{Consumer: os.Args[2], Tags: os.Args[3:4]}
	client := &changeagent.Client{URLs: os.Args[5:], Token: func(context.Context) (string, error) {
		token, err := os.ReadFile(os.Args[4])
		return string(token), err
	}}
	if os.Args[1] == "worker" {
		log.Fatal(client.Follow(ctx, options, func(event changeagent.Event) (err error) {
			if event.Kind == changeagent.Changed {
				_, err = fmt.Printf("{\"data\":%s}\n", event.Change.Data)
			}
			return err
		}))
	}
	mirror, err := client.Mirror(ctx, options)
	for ; err == nil; err = mirror.Err() {
		changed := mirror.Changed()
		fmt.Println(summarize(mirror.Snapshot()))
		<-changed
	}
	log.Fatal(err)
}
