package main

import (
	"maps"
	"math/rand/v2"
	"sync"

	etcd "go.etcd.io/etcd/client/v3"
)

const podPrefix = "/registry/pods/"

// A key that is written as Kubernetes writes its objects, with the state that the servers must have.
type object struct {
	sync.Mutex
	key      string
	size     int
	revision int64 // 0: absent
}

func pick(objects []object) *object { return &objects[rand.IntN(len(objects))] }

// Runs `op` if the key is unchanged. The caller holds the mutex, so the comparison must succeed.
func (o *object) swap(client *etcd.Client, op etcd.Op) {
	unchanged := etcd.Compare(etcd.ModRevision(o.key), "=", o.revision)
	reply := must(client.Txn(ctx).If(unchanged).Then(op).Else(etcd.OpGet(o.key)).Commit())
	check(reply.Succeeded, "the swap of %s failed", o.key)
	o.revision = reply.Header.Revision
	if op.IsDelete() {
		o.revision = 0
	}
}

func (o *object) put(client *etcd.Client, options ...etcd.OpOption) {
	o.Lock()
	defer o.Unlock()
	o.swap(client, etcd.OpPut(o.key, newValue(o.size), options...))
}

func (o *object) deleteOrCreate(client *etcd.Client) {
	o.Lock()
	defer o.Unlock()
	if o.revision == 0 {
		o.swap(client, etcd.OpPut(o.key, newValue(o.size)))
	} else {
		o.swap(client, etcd.OpDelete(o.key))
	}
}

func (o *object) read(client *etcd.Client) {
	o.Lock()
	defer o.Unlock()
	var found int64
	for _, kv := range must(client.Get(ctx, o.key)).Kvs {
		found = kv.ModRevision
	}
	check(found == o.revision, "a stale read of %s", o.key)
}

func fill(client *etcd.Client, objects []object) {
	const batchSize = 50
	each(len(objects)/batchSize, 8, func(batch int) {
		var ops []etcd.Op
		part := objects[batch*batchSize:][:batchSize]
		for i := range part {
			ops = append(ops, etcd.OpPut(part[i].key, newValue(part[i].size)))
		}
		revision := must(client.Txn(ctx).Then(ops...).Commit()).Header.Revision
		for i := range part {
			part[i].revision = revision
		}
	})
}

func currentRevision(client *etcd.Client) int64 {
	return must(client.Get(ctx, podPrefix)).Header.Revision
}

func revisionsOf(objects []object) map[string]int64 {
	revisions := map[string]int64{}
	for i := range objects {
		if objects[i].revision != 0 {
			revisions[objects[i].key] = objects[i].revision
		}
	}
	return revisions
}

func checkList(client *etcd.Client, revision int64, expected map[string]int64) {
	check(maps.Equal(list(client, podPrefix, revision), expected), "the list of pods at the revision %d", revision)
}
