// Uses each service of etcd once, and prints the results. The arguments are the endpoints.
package main

import (
	"context"
	"fmt"
	"os"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	client := must(etcd.New(etcd.Config{Endpoints: os.Args[1:]}))
	session := must(concurrency.NewSession(client, concurrency.WithContext(ctx)))
	revision := must(client.Put(ctx, "key", "value", etcd.WithLease(session.Lease()))).Header.Revision
	event := (<-client.Watch(ctx, "key", etcd.WithRev(revision))).Events[0]
	fmt.Println("event", revision, string(event.Kv.Value))
	fmt.Println("lock", concurrency.NewMutex(session, "lock").Lock(ctx))
	fmt.Println("leader", must(client.Status(ctx, os.Args[1])).Leader != 0)
	fmt.Println("sync", client.Sync(ctx))
	fmt.Println("close", session.Close())
	fmt.Println("keys", must(client.Get(ctx, "key")).Count)
}
