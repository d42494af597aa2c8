// Usage: consul ADDRESS. The everyday work of Consul's Go client; see test_consul_clients.py.
package main

import (
	"fmt"
	"os"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/hashicorp/consul/api/watch"
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func result[T, M any](value T, _ M, err error) T { return must(value, err) }

func expect(condition bool, claim string) {
	if !condition {
		panic("expected: " + claim)
	}
}

func register(client *api.Client, id string) {
	service := api.AgentServiceRegistration{Name: "web", ID: id, Port: 80, Check: &api.AgentServiceCheck{TTL: "5m"}}
	check(client.Agent().ServiceRegister(&service))
	check(client.Agent().UpdateTTL("service:"+id, "fine", api.HealthPassing))
}

// Returns a function that waits until a watch reports a number of passing instances.
func watchInstances(address string) func(int) {
	counts := make(chan int, 100)
	plan := must(watch.Parse(map[string]any{"type": "service", "service": "web", "passingonly": true}))
	plan.Handler = func(_ uint64, entries any) { counts <- len(entries.([]*api.ServiceEntry)) }
	go func() { check(plan.Run(address)) }()
	return func(wanted int) {
		for <-counts != wanted {
		}
	}
}

// The monitor of a lock or a semaphore retries, because it reports a loss at the first error otherwise.
func newLock(client *api.Client) *api.Lock {
	return must(client.LockOpts(&api.LockOptions{Key: "lock", MonitorRetries: 30, LockTryOnce: true,
		LockWaitTime: 200 * time.Millisecond}))
}

func newSemaphore(client *api.Client) *api.Semaphore {
	return must(client.SemaphoreOpts(&api.SemaphoreOptions{Prefix: "slots", Limit: 2, MonitorRetries: 30,
		SemaphoreTryOnce: true, SemaphoreWaitTime: 200 * time.Millisecond}))
}

func transact(client *api.Client, index uint64, value string) bool {
	committed, _, _, err := client.Txn().Txn(api.TxnOps{
		{KV: &api.KVTxnOp{Verb: api.KVCAS, Key: "a", Index: index, Value: []byte(value)}},
		{KV: &api.KVTxnOp{Verb: api.KVSet, Key: "b", Value: []byte(value)}},
	}, nil)
	return must(committed, err)
}

// The client sends every field of its structs, and decodes the answers into typed structs.
func useCatalog(client *api.Client) {
	service := api.AgentService{ID: "db", Service: "db"}
	must(client.Catalog().Register(&api.CatalogRegistration{Node: "far", Address: "10.0.0.1", Service: &service,
		Check: &api.AgentCheck{CheckID: "up", ServiceID: "db"}}, nil))
	entry := result(client.Health().Service("db", "", false, nil))[0]
	entry.Checks[0].Status = api.HealthPassing
	committed, _, _, err := client.Txn().Txn(api.TxnOps{
		{Node: &api.NodeTxnOp{Verb: api.NodeCAS, Node: *entry.Node}},
		{Service: &api.ServiceTxnOp{Verb: api.ServiceCAS, Node: "far", Service: *entry.Service}},
		{Check: &api.CheckTxnOp{Verb: api.CheckCAS, Check: *entry.Checks[0]}},
	}, nil)
	expect(must(committed, err), "the catalog accepts its own records")
	expect(len(result(client.Catalog().Service("db", "", nil))) == 1, "the catalog has the instance")
	must(client.Catalog().Deregister(&api.CatalogDeregistration{Node: "far"}, nil))
	expect(result(client.Catalog().Node("far", nil)) == nil, "the node is deleted")
	expect(result(client.Agent().ConnectCARoots(nil)).Roots[0].Active, "a root is active")
	expect(len(must(client.Agent().Members(false))) == 3, "three members")
	expect(must(client.Agent().NodeName()) == must(client.Agent().Checks())["service:web-1"].Node, "the own node")
}

func main() {
	client := must(api.NewClient(&api.Config{Address: os.Args[1]}))
	awaitInstances := watchInstances(os.Args[1])
	register(client, "web-1")
	awaitInstances(1)
	useCatalog(client)
	lock, slot := newLock(client), newSemaphore(client)
	expect(must(lock.Lock(nil)) != nil, "the lock is free")
	expect(must(slot.Acquire(nil)) != nil && must(newSemaphore(client).Acquire(nil)) != nil, "two slots are free")
	expect(transact(client, 0, "before"), "the transaction commits")
	index := result(client.KV().Get("a", nil)).ModifyIndex

	fmt.Println("kill the leader")
	must(fmt.Scanln())

	expect(len(result(client.Health().Service("web", "", true, nil))) == 1, "the instance still passes")
	register(client, "web-2")
	awaitInstances(2)
	check(client.Agent().UpdateTTL("service:web-1", "sick", api.HealthCritical))
	awaitInstances(1)
	holder := result(client.KV().Get("lock", nil)).Session
	expect(result(client.Session().Renew(holder, nil)) != nil, "the session still exists")
	expect(must(newLock(client).Lock(nil)) == nil, "the lock is still held")
	check(lock.Unlock())
	expect(must(newLock(client).Lock(nil)) != nil, "the lock is free again")
	expect(must(newSemaphore(client).Acquire(nil)) == nil, "both slots are still held")
	check(slot.Release())
	expect(must(newSemaphore(client).Acquire(nil)) != nil, "a slot is free again")
	expect(transact(client, index, "after") && !transact(client, index, "stale"), "only one transaction commits")
	fmt.Println("done")
}
