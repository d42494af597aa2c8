package main

import (
	"context"
	"flag"
	"fmt"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
)

const (
	stormPatience       = 5 * time.Minute
	stormRetryPause     = time.Second
	stormReportInterval = 10 * time.Second
)

var stormClients = flag.Int("clients", 0, "of the storm of reconnects")

// Clients that each have a connection to one member at a time, as behind a load balancer.
type balancedCrowd struct {
	crowd
	connections sync.Map
}

// `login` is USER:PASSWORD. All timeouts and retries of the connection are the client's defaults.
func (c *balancedCrowd) logIn(client int, login string) *etcd.Client {
	dial := func(dialing context.Context, _ string) (net.Conn, error) {
		member := int(c.dials.Add(1)) % memberCount
		connection, err := dialer(client).DialContext(dialing, "tcp", address(member, etcdPort))
		if err == nil {
			c.connections.Store(client, connection)
		}
		return connection, err
	}
	user, password, _ := strings.Cut(login, ":")
	return must(etcd.New(etcd.Config{
		Endpoints: []string{fmt.Sprint("https://", *clusterName, ":", etcdPort)}, TLS: security(noCertificate),
		Username: user, Password: password, Logger: zap.NewNop(), DialOptions: []grpc.DialOption{
			grpc.WithContextDialer(dial), grpc.WithReadBufferSize(2048), grpc.WithWriteBufferSize(2048),
		},
	}))
}

// Counts only the first event, because a repeated write can change the key several times.
func (c *balancedCrowd) awaitChange(client *etcd.Client) {
	replies := client.Watch(ctx, watchedKey, etcd.WithCreatedNotify())
	created := <-replies
	succeeds(created.Err())
	go func() {
		for reply := range replies {
			if len(reply.Events) > 0 {
				c.events.Add(1)
				return
			}
		}
		c.endedWatches.Add(1)
	}()
}

// Close() waits for the connection's reader, so a loop of closes would spread the storm over minutes.
func (c *balancedCrowd) breakConnections() {
	var open []net.Conn
	for _, connection := range c.connections.Range {
		open = append(open, connection.(net.Conn))
	}
	for _, connection := range open {
		go connection.Close()
	}
}

// Returns false if no attempt has succeeded before `end`.
func putUntil(end time.Time, all *outcomes, client *etcd.Client, key, value string) bool {
	put := func(limited context.Context) error {
		_, err := client.Put(limited, key, value)
		return err
	}
	for ; time.Now().Before(end); time.Sleep(stormRetryPause) {
		if all.attempt(put) {
			return true
		}
	}
	return false
}

// Breaks the connections of all clients at once. Each client connects and logs in again, resumes its watch and its
// lease, and repeats a write until that succeeds. The file `logins` has a line for each user.
func reconnects() {
	logins := strings.Fields(string(must(os.ReadFile("logins"))))
	var c balancedCrowd
	clients, admin := make([]*etcd.Client, *stormClients), connectEtcd(leader, "admin")
	each(len(clients), 16, func(i int) {
		clients[i] = c.logIn(i, logins[i%len(logins)])
		c.awaitChange(clients[i])
	})
	each(len(clients), 16, func(i int) { c.keepLease(clients[i]) })
	must(admin.Get(ctx, watchedKey)) // connects before the storm
	phase("storm", func() figures {
		stopBystander := startBystander()
		began, dialsBefore, cpuBefore := time.Now(), c.dials.Load(), ownCPUSeconds()
		end, writers := began.Add(stormPatience), outcomes{}
		c.breakConnections()
		go putUntil(end, &outcomes{}, admin, watchedKey, newValue(2048))
		var served atomic.Int64
		stopReports := every(stormReportInterval, func() {
			writers.Lock()
			defer writers.Unlock()
			fmt.Fprintf(os.Stderr, "after %.0f s: %d clients have written, %d have seen the change; last error: %v\n",
				time.Since(began).Seconds(), served.Load(), c.events.Load(), writers.lastError)
		})
		each(len(clients), len(clients), func(i int) {
			if putUntil(end, &writers, clients[i], fmt.Sprint("/registry/storm/", i), "") {
				served.Add(1)
			}
		})
		for c.events.Load()+c.endedWatches.Load() < int64(len(clients)) && time.Now().Before(end) {
			time.Sleep(10 * time.Millisecond)
		}
		stopReports()
		result := figures{"ops": len(clients), "all_back_s": time.Since(began).Seconds(), "failed": writers.failed,
			"unserved": int64(len(clients)) - min(served.Load(), c.events.Load())}
		time.Sleep(time.Until(began.Add((ttlSeconds + 2) * time.Second)))
		result["dials"], result["lost_leases"] = c.dials.Load()-dialsBefore, c.lostLeases.Load()
		result["longest_pause_s"] = stopBystander()
		result["load_cores"] = (ownCPUSeconds() - cpuBefore) / time.Since(began).Seconds()
		return result
	})
}
