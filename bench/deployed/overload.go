package main

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"syscall"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
)

const (
	overloadConnections, overloadWorkers = 30, 3000
	overloadKeys, batchCount, batchKeys  = 20_000, 1000, 100
	compactionInterval                   = 2 * time.Second
)

var span = flag.Duration("span", 0, "of the overload")

// The outcomes of the requests of all workers.
type outcomes struct {
	sync.Mutex
	seconds       []float64 // of each successful request
	failed        int
	lastError     error
	lastSuccess   time.Time
	longestPauseS float64
}

func (o *outcomes) attempt(request func(context.Context) error) bool {
	limited, cancel := context.WithTimeout(ctx, writeDeadline)
	defer cancel()
	began := time.Now()
	err := request(limited)
	o.Lock()
	defer o.Unlock()
	if err != nil {
		o.failed, o.lastError = o.failed+1, err
		return false
	}
	o.seconds = append(o.seconds, time.Since(began).Seconds())
	o.longestPauseS = max(o.longestPauseS, time.Since(o.lastSuccess).Seconds())
	o.lastSuccess = time.Now()
	return true
}

func (o *outcomes) longestPause() float64 {
	o.Lock()
	defer o.Unlock()
	return max(o.longestPauseS, time.Since(o.lastSuccess).Seconds())
}

func ownCPUSeconds() float64 {
	var usage syscall.Rusage
	succeeds(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano()).Seconds()
}

func overloadKey() string { return fmt.Sprintf("/registry/overload/%05d", rand.IntN(overloadKeys)) }

// Of 1,000 requests, 5 write 256 KiB, 50 sort all keys, 445 write 100 small keys, and 500 write 2 to 8 KiB. The sorts and
// the transactions cost the members more than this program, so that the members are the bottleneck.
func overloadRequest(limited context.Context, client *etcd.Client, batches [][]etcd.Op) (err error) {
	switch chance := rand.IntN(1000); {
	case chance < 5:
		_, err = client.Put(limited, overloadKey(), newValue(256<<10))
	case chance < 55:
		_, err = client.Get(limited, "/registry/overload/", etcd.WithPrefix(), etcd.WithKeysOnly(), etcd.WithLimit(1),
			etcd.WithSort(etcd.SortByModRevision, etcd.SortDescend))
	case chance < 500:
		_, err = client.Txn(limited).Then(batches[rand.IntN(len(batches))]...).Commit()
	default:
		_, err = client.Put(limited, overloadKey(), newValue(2048+rand.IntN(6144)))
	}
	return err
}

func newBatches() [][]etcd.Op {
	batches := make([][]etcd.Op, batchCount)
	for i := range batchCount * batchKeys {
		put := etcd.OpPut(fmt.Sprintf("/registry/overload/small/%06d", i), newValue(16))
		batches[i%batchCount] = append(batches[i%batchCount], put)
	}
	return batches
}

// Keeps the history below the quota. A failed compaction is part of the overload.
func compactHistory(admin *etcd.Client) {
	limited, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	if reply, err := admin.Get(limited, "/registry/none"); err == nil {
		_, _ = admin.Compact(limited, reply.Header.Revision)
	}
}

// Sends more requests than the members can answer. A worker gives a request up at its deadline, and sends the next.
func overload() {
	clients, admin := make([]*etcd.Client, overloadConnections), connectEtcd(leader, "admin")
	for i := range clients {
		clients[i] = connectEtcd(i%memberCount, "app")
		must(clients[i].Put(ctx, overloadKey(), ""))
	}
	batches := newBatches()
	phase("overload", func() figures {
		all, cpuBefore := outcomes{lastSuccess: time.Now()}, ownCPUSeconds()
		stopCompactions := every(compactionInterval, func() { compactHistory(admin) })
		flatOut(*span, overloadWorkers, func(worker int) {
			client := clients[worker%len(clients)]
			if !all.attempt(func(limited context.Context) error { return overloadRequest(limited, client, batches) }) {
				time.Sleep(retryPause)
			}
		})
		check(len(all.seconds) > 0, "no request has succeeded: %v", all.lastError)
		slices.Sort(all.seconds)
		result := figures{"ops": len(all.seconds), "failed": all.failed, "longest_pause_s": all.longestPause(),
			"median_s": all.seconds[len(all.seconds)/2], "load_cores": (ownCPUSeconds() - cpuBefore) / span.Seconds()}
		stopCompactions()
		return result
	})
}
