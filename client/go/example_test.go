package changeagent_test

import (
	"changeagent"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strconv"
)

var client = &changeagent.Client{URLs: []string{os.Getenv("GATEWAY")}}

func ExampleClient_PutIfKey() {
	ctx := context.Background()
	for {
		old, cursor, err := client.Get(ctx, "visits")
		if err != nil && !errors.Is(err, changeagent.ErrNotFound) {
			log.Fatal(err)
		}
		count, _ := strconv.Atoi(string(old.Data))
		_, err = client.PutIfKey(ctx, cursor, changeagent.Change{Key: "visits", Data: []byte(strconv.Itoa(count + 1))})
		if !errors.Is(err, changeagent.ErrConflict) {
			fmt.Println(count+1, err)
			return
		}
	}
	// Output: 1 <nil>
}

func ExampleClient_Follow() {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	if _, err := client.Put(ctx, changeagent.Change{Tags: []string{"orders"}, Data: []byte("a lamp")}); err != nil {
		log.Fatal(err)
	}
	options := changeagent.Options{Tags: []string{"orders"}, Consumer: "warehouse"}
	err := client.Follow(ctx, options, func(event changeagent.Event) error {
		if event.Kind == changeagent.Changed {
			fmt.Printf("ship %s\n", event.Change.Data)
			stop()
		}
		return nil
	})
	fmt.Println(err)
	// Output:
	// ship a lamp
	// context canceled
}

func ExampleClient_Mirror() {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	flags, err := client.Mirror(ctx, changeagent.Options{Tags: []string{"flags"}})
	if err != nil {
		log.Fatal(err)
	}
	changed := flags.Changed()
	if _, err := client.Put(ctx, changeagent.Change{Key: "dark", Tags: []string{"flags"}, Data: []byte("on")}); err != nil {
		log.Fatal(err)
	}
	<-changed
	dark, _ := flags.Get("dark")
	fmt.Printf("%s\n", dark.Data)
	// Output: on
}
