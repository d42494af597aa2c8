package main

import (
	"context"
	"flag"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
)

const (
	clientsPerSurvivor, ttlSeconds = 2500, 15
	watchedKey                     = "/registry/config"
)

var password = flag.String("password", "", "of the user `crowd`; without it, the storm's clients have a certificate")
var survivors = flag.Int("survivors", 2, "the number of members at which the storm's clients arrive: 1 or 2")

// Clients behind a load balancer, which sends all to one follower, and after its death to the survivors.
type crowd struct {
	hasDied                                 atomic.Bool
	dials, events, endedWatches, lostLeases atomic.Int64
}

func (c *crowd) connect(client int, config etcd.Config) *etcd.Client {
	balance := func(dialing context.Context, _ string) (net.Conn, error) {
		member := follower
		if c.hasDied.Load() {
			c.dials.Add(1)
			member = []int{otherFollower, leader}[client%*survivors]
		}
		return dialer(client).DialContext(dialing, "tcp", address(member, etcdPort))
	}
	// The small buffers only save the memory of this program. All timeouts and retries are the client's defaults.
	config.DialOptions = []grpc.DialOption{
		grpc.WithContextDialer(balance), grpc.WithReadBufferSize(2048), grpc.WithWriteBufferSize(2048),
	}
	return must(etcd.New(config))
}

func (c *crowd) watch(client *etcd.Client) {
	replies := client.Watch(ctx, watchedKey, etcd.WithCreatedNotify())
	created := <-replies
	succeeds(created.Err())
	go func() {
		for reply := range replies {
			for _, event := range reply.Events {
				check(isIntact(event.Kv.Value), "a damaged event")
				c.events.Add(1)
			}
		}
		c.endedWatches.Add(1)
	}()
}

func (c *crowd) keepLease(client *etcd.Client) {
	renewals := must(client.KeepAlive(ctx, must(client.Grant(ctx, ttlSeconds)).ID))
	<-renewals
	go func() {
		for range renewals {
		}
		c.lostLeases.Add(1)
	}()
}

// Kills the member of all clients, which each have a connection, a watch and a lease.
func storm() {
	clientCount := clientsPerSurvivor * *survivors
	endpoints := []string{fmt.Sprint("https://", *clusterName, ":", etcdPort)}
	config := etcd.Config{Endpoints: endpoints, TLS: security("app"), Logger: zap.NewNop()}
	if *password != "" {
		config.TLS, config.Username, config.Password = security(noCertificate), "crowd", *password
	}
	var c crowd
	clients, admin := make([]*etcd.Client, clientCount), connectEtcd(leader, "admin")
	each(clientCount, 16, func(i int) {
		clients[i] = c.connect(i, config)
		c.watch(clients[i])
	})
	each(clientCount, 16, func(i int) { c.keepLease(clients[i]) })
	must(admin.Get(ctx, watchedKey)) // connects before the storm
	stopBystander := startBystander()
	phase("death", func() figures {
		c.hasDied.Store(true)
		death := time.Now()
		tell(figures{"kill": follower})
		must(admin.Put(ctx, watchedKey, newValue(2048)))
		complete := await(func() bool { return c.events.Load() == int64(clientCount) })
		check(complete, "%d watches got the event, and %d ended", c.events.Load(), c.endedWatches.Load())
		result := figures{"ops": clientCount, "all_back_s": time.Since(death).Seconds()}
		result["bystander_s"] = stopBystander() - retryPause.Seconds()
		time.Sleep(time.Until(death.Add((ttlSeconds + 2) * time.Second)))
		expired := clientCount - len(must(admin.Leases(ctx)).Leases)
		result["dials"], result["lost_leases"] = c.dials.Load(), max(c.lostLeases.Load(), int64(expired))
		return result
	})
}
