// Puts writes one key with a fixed number of requests at a time, and prints the time and the processor time that it
// used. bench/library.py compares it with the C++ client library.
//
//	puts ENDPOINT REQUESTS OUTSTANDING
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func processorTime() time.Duration {
	var usage syscall.Rusage
	check(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

func main() {
	requests, err := strconv.ParseInt(os.Args[2], 10, 64)
	check(err)
	outstanding, err := strconv.Atoi(os.Args[3])
	check(err)
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{os.Args[1]}, DialTimeout: 10 * time.Second})
	check(err)
	value := strings.Repeat("v", 256)
	_, err = client.Put(context.Background(), "bench/puts", value) // connects
	check(err)

	var begun atomic.Int64
	var done sync.WaitGroup
	start, used := time.Now(), processorTime()
	for range outstanding {
		done.Add(1)
		go func() {
			defer done.Done()
			for begun.Add(1) <= requests {
				_, err := client.Put(context.Background(), "bench/puts", value)
				check(err)
			}
		}()
	}
	done.Wait()
	fmt.Printf("{\"seconds\": %.6f, \"cpu_seconds\": %.6f}\n", time.Since(start).Seconds(), (processorTime() - used).Seconds())
}
