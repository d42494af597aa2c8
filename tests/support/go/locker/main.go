// Locker takes one lock again and again, and records each turn in a file that all holders share. It does the same as
// tests/library/programs/locker.cc, with etcd's package concurrency.
//
//	locker ENDPOINTS NAME FILE SECONDS
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	endpoints, name, path := strings.Split(os.Args[1], ","), os.Args[2], os.Args[3]
	seconds, err := strconv.Atoi(os.Args[4])
	check(err)
	file, err := os.OpenFile(path, os.O_APPEND|os.O_WRONLY, 0)
	check(err)
	client, err := clientv3.New(clientv3.Config{Endpoints: endpoints, DialTimeout: 10 * time.Second})
	check(err)
	session, err := concurrency.NewSession(client, concurrency.WithTTL(10))
	check(err)
	mutex := concurrency.NewMutex(session, name)
	for end := time.Now().Add(time.Duration(seconds) * time.Second); time.Now().Before(end); {
		check(mutex.Lock(context.Background()))
		token := mutex.Header().Revision
		_, err = fmt.Fprintf(file, "begin %d go\n", token)
		check(err)
		time.Sleep(2 * time.Millisecond)
		_, err = fmt.Fprintf(file, "end %d go\n", token)
		check(err)
		check(mutex.Unlock(context.Background()))
	}
	check(session.Close())
}
