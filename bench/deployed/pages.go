package main

import (
	"fmt"

	etcd "go.etcd.io/etcd/client/v3"
)

const pageSize = 500 // as in Kubernetes

// Reads all pages at one revision (0: the current one), and checks each page. Returns the revisions by key.
func list(client *etcd.Client, prefix string, revision int64) map[string]int64 {
	found := map[string]int64{}
	from, toEnd := prefix, etcd.WithRange(etcd.GetPrefixRangeEnd(prefix))
	var left int64
	for {
		page := must(client.Get(ctx, from, toEnd, etcd.WithLimit(pageSize), etcd.WithRev(revision)))
		check(from == prefix || left == page.Count, "the count is %d, but %d keys are left", page.Count, left)
		left = page.Count - int64(len(page.Kvs))
		if revision == 0 {
			revision = page.Header.Revision
		}
		for _, kv := range page.Kvs {
			check(isIntact(kv.Value) && kv.ModRevision <= revision, "the item %s", kv.Key)
			found[string(kv.Key)], from = kv.ModRevision, string(kv.Key)+"\x00"
		}
		check(page.More == (left > 0), "`more` with %d keys left", left)
		if !page.More {
			return found
		}
	}
}

// Lists 300,000 keys at the current revision, and at the same revision after 2,500 writes and deletes among them.
// The values are small, so that their transfer does not hide the cost of finding and counting the keys.
func pages() {
	client := connectEtcd(leader, "app")
	pods := make([]object, 300_000)
	for i := range pods {
		pods[i].key, pods[i].size = fmt.Sprintf("%steam-%03d/web-%d", podPrefix, i%300, i), 50
	}
	fill(client, pods)
	for range 3 {
		revision, expected := currentRevision(client), revisionsOf(pods)
		readAll := func() figures {
			checkList(client, revision, expected)
			return figures{"ops": len(expected) / pageSize}
		}
		phase("fresh", readAll)
		each(2500, 100, func(i int) {
			if i%10 == 0 {
				pick(pods).deleteOrCreate(client)
			} else {
				pick(pods).put(client)
			}
		})
		phase("old", readAll)
	}
}
