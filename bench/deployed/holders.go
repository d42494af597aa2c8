package main

import (
	"context"
	"flag"
	"fmt"
	"net"
	"path"
	"strings"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/stats"
)

// The clients of `./dev bench failover --lasting`. bench/_lasting_clients.py describes their work and their lines.
const (
	holderValueBytes = 2048
	writeDeadline    = 5 * time.Second
	retryPause       = 100 * time.Millisecond
)

var (
	endpoints        = flag.String("endpoints", "", "of the holders, separated by commas")
	sessionTTL       = flag.Duration("ttl", 0, "of a holder's session")
	writeInterval    = flag.Duration("interval", 0, "between a holder's writes")
	keepAliveTime    = flag.Duration("keepalive", 0, "DialKeepAliveTime of the holders")
	keepAliveTimeout = flag.Duration("keepalive-timeout", 0, "DialKeepAliveTimeout of the holders")
)

// The name of a client.
type holder string

func (h holder) say(words string) {
	fmt.Printf("%.3f %s %s\n", float64(time.Now().UnixMilli())/1000, h, words)
}

func (h holder) writeOn(write func() error) {
	for {
		if write() != nil {
			time.Sleep(retryPause)
			continue
		}
		h.say("wrote")
		time.Sleep(*writeInterval)
	}
}

// Starts a client for each line of the input.
func startHolders(run func(holder)) {
	for {
		name, err := stdin.ReadString('\n')
		if err != nil {
			return
		}
		go run(holder(strings.TrimSpace(name)))
	}
}

// Reports the member of each stream, because the client has a connection to every member.
type streamReporter struct{ holder }

func (streamReporter) TagRPC(c context.Context, _ *stats.RPCTagInfo) context.Context   { return c }
func (streamReporter) TagConn(c context.Context, _ *stats.ConnTagInfo) context.Context { return c }
func (streamReporter) HandleConn(context.Context, stats.ConnStats)                     {}

func (r streamReporter) HandleRPC(_ context.Context, event stats.RPCStats) {
	if header, isHeader := event.(*stats.OutHeader); isHeader {
		if method := path.Base(header.FullMethod); method == "Watch" || method == "LeaseKeepAlive" {
			r.say(fmt.Sprint(method, " ", header.RemoteAddr.(*net.TCPAddr).IP))
		}
	}
}

func (h holder) holdLeases(client *etcd.Client) {
	for ; ; time.Sleep(retryPause) {
		limited, cancel := context.WithTimeout(ctx, writeDeadline)
		lease, err := client.Grant(limited, int64(sessionTTL.Seconds()))
		cancel()
		if err != nil {
			continue
		}
		renewals := must(client.KeepAlive(ctx, lease.ID))
		<-renewals
		h.say("held")
		for range renewals {
		}
		h.say("lost")
	}
}

// Requires a leader and resumes after an error, as kube-apiserver's watches do.
func (h holder) watchKey(client *etcd.Client, key string) {
	for next := int64(0); ; time.Sleep(retryPause) {
		for reply := range client.Watch(etcd.WithRequireLeader(ctx), key, etcd.WithRev(next)) {
			for _, event := range reply.Events {
				next = event.Kv.ModRevision + 1
				h.say("saw")
			}
		}
	}
}

func etcdHolder(h holder) {
	client := must(etcd.New(etcd.Config{
		Endpoints: strings.Split(*endpoints, ","), TLS: security("app"), Logger: zap.NewNop(),
		DialTimeout: 20 * time.Second, DialKeepAliveTime: *keepAliveTime, DialKeepAliveTimeout: *keepAliveTimeout,
		DialOptions: []grpc.DialOption{grpc.WithStatsHandler(streamReporter{h})},
	}))
	key := "/registry/" + string(h)
	go h.holdLeases(client)
	go h.watchKey(client, key)
	h.writeOn(func() error {
		limited, cancel := context.WithTimeout(ctx, writeDeadline)
		defer cancel()
		_, err := client.Put(limited, key, newValue(holderValueBytes))
		return err
	})
}
