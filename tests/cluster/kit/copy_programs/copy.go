// The Go copy of kit/tag_copies.py: TAGS ID URL
package main

import (
	"changeagent"
	"context"
	"encoding/json"
	"log"
	"os"
	"strings"
)

func main() {
	client, out := &changeagent.Client{URLs: os.Args[3:]}, json.NewEncoder(os.Stdout)
	options := changeagent.Options{Current: true, Tags: strings.Split(os.Args[1], ","), After: os.Args[2]}
	log.Fatal(client.Follow(context.Background(), options, func(event changeagent.Event) error {
		line, change := map[string]any{}, event.Change
		if event.Kind == changeagent.Reset {
			line["reset"] = 1
		} else if event.Kind == changeagent.Changed {
			line = map[string]any{"id": change.ID, "key": change.Key, "delete": change.Delete, "tags": change.Tags,
				"data": string(change.Data), "headers": change.Headers}
		}
		line["cursor"] = event.ID
		return out.Encode(line)
	}))
}
