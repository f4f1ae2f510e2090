// reads.go is like reads.py, with the Go package, which cannot scan.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"time"

	"changeagent"
)

func main() {
	count, err := strconv.Atoi(os.Args[4])
	client := changeagent.Client{URLs: os.Args[1:2]}
	var begin time.Time
	var before float64
	for turn := 0; turn <= count && err == nil; turn++ {
		if turn == 1 { // the first one connects
			begin, before = time.Now(), cpuSeconds()
		}
		_, _, err = client.Get(context.Background(), os.Args[3])
	}
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(time.Since(begin).Seconds(), cpuSeconds()-before)
}
