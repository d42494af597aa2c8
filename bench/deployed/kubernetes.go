package main

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	etcd "go.etcd.io/etcd/client/v3"
)

const (
	podCount, nodeCount, namespaceCount = 20_000, 5000, 20
	mixSpan                             = 8 * time.Second
)

// Three API servers, each at one member, with a connection and a watch for each resource.
type controlPlane struct {
	clients        map[string][]*etcd.Client // by resource
	compactor      *etcd.Client
	pods, leases   []object
	eventLease     etcd.LeaseID
	writes, events atomic.Int64
	delays         delays // of the events
}

func (p *controlPlane) client(resource string) *etcd.Client {
	return p.clients[resource][rand.IntN(memberCount)]
}

// Half of the writes are node leases, four tenths pods, and a tenth events. A linearizable read follows every fifth.
func (p *controlPlane) write() {
	switch percent := rand.IntN(100); {
	case percent < 50:
		pick(p.leases).put(p.client("leases"))
	case percent < 52:
		pick(p.pods).deleteOrCreate(p.client("pods"))
	case percent < 90:
		pick(p.pods).put(p.client("pods"))
	default:
		event := object{key: fmt.Sprintf("/registry/events/default/%x", rand.Uint64()), size: 700}
		event.put(p.client("events"), etcd.WithLease(p.eventLease))
	}
	p.writes.Add(1)
	if rand.IntN(5) == 0 {
		pick(p.pods).read(p.client("pods"))
	}
}

// Counts the events after the revision `last`, and checks their order, values and previous values.
func (p *controlPlane) watch(client *etcd.Client, resource string, last int64) {
	known := map[string]int64{}
	options := []etcd.OpOption{etcd.WithPrefix(), etcd.WithPrevKV(), etcd.WithRev(last + 1), etcd.WithProgressNotify()}
	for reply := range client.Watch(ctx, "/registry/"+resource+"/", options...) {
		succeeds(reply.Err())
		if reply.IsProgressNotify() {
			last = max(last, reply.Header.Revision)
		}
		for _, event := range reply.Events {
			key := string(event.Kv.Key)
			check(event.Kv.ModRevision > last, "an event of %s is out of order, or behind a progress report", key)
			check(event.Type == etcd.EventTypeDelete || isIntact(event.Kv.Value), "the value of %s", key)
			if !event.IsCreate() {
				check(event.PrevKv != nil && isIntact(event.PrevKv.Value), "the previous value of %s", key)
				check(known[key] == 0 || known[key] == event.PrevKv.ModRevision, "the previous revision of %s", key)
			}
			if event.Type != etcd.EventTypeDelete {
				p.delays.add(event.Kv.Value)
			}
			last, known[key] = event.Kv.ModRevision, event.Kv.ModRevision
			p.events.Add(1)
		}
	}
}

// Runs the writers beside progress requests, counts, lists of a namespace and one compaction.
func (p *controlPlane) traffic(writers func()) figures {
	firstRevision := currentRevision(p.compactor)
	time.AfterFunc(mixSpan/2, func() { must(p.compactor.Compact(ctx, firstRevision)) })
	stopProgress := every(100*time.Millisecond, func() { succeeds(p.client("pods").RequestProgress(ctx)) })
	stopLists := every(time.Second, func() {
		must(p.client("pods").Get(ctx, podPrefix, etcd.WithPrefix(), etcd.WithCountOnly()))
		list(p.client("pods"), fmt.Sprintf("%steam-%03d/", podPrefix, rand.IntN(namespaceCount)), 0)
	})
	writers()
	writes := p.writes.Swap(0)
	complete := await(func() bool { return p.events.Load() == memberCount*writes })
	check(complete, "%d events for %d writes", p.events.Load(), writes)
	p.events.Store(0)
	stopProgress()
	stopLists()
	p50, p99 := p.delays.take()
	return figures{"ops": writes, "p50_ms": p50, "p99_ms": p99}
}

func kubernetes() {
	app := connectEtcd(leader, "app")
	_, err := app.Put(ctx, "/other", "")
	check(errors.Is(err, rpctypes.ErrPermissionDenied), "access control is off: %v", err)
	p := &controlPlane{
		clients: map[string][]*etcd.Client{}, compactor: connectEtcd(leader, "admin"),
		pods: make([]object, podCount), leases: make([]object, nodeCount), eventLease: must(app.Grant(ctx, 3600)).ID,
	}
	for i := range p.pods {
		p.pods[i].key = fmt.Sprintf("%steam-%03d/web-%016x", podPrefix, i%namespaceCount, rand.Uint64())
		p.pods[i].size = 2048 + rand.IntN(6144)
	}
	for i := range p.leases {
		p.leases[i].key, p.leases[i].size = fmt.Sprintf("/registry/leases/kube-node-lease/node-%05d", i), 500
	}
	fill(app, p.pods)
	fill(app, p.leases)
	for _, resource := range []string{"pods", "leases", "events"} {
		for member := range memberCount {
			client := connectEtcd(member, "app")
			p.clients[resource] = append(p.clients[resource], client)
			go p.watch(client, resource, currentRevision(client))
		}
	}
	time.Sleep(2 * time.Second) // for the snapshots and collections that the filling has started
	phase("paced", func() figures { return p.traffic(func() { paced(mixSpan, 200, p.write) }) })
	phase("moderate", func() figures { return p.traffic(func() { paced(mixSpan, 1000, p.write) }) })
	phase("flat out", func() figures { return p.traffic(func() { flatOut(mixSpan, 200, func(int) { p.write() }) }) })
	checkList(app, 0, revisionsOf(p.pods))
}
