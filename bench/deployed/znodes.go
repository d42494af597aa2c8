package main

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

const (
	childCount, replicaCount = 10_000, 48
	table, topics            = "/registry/table", "/registry/topics"
)

// Creates the root of the application's rights, and returns a session of the application.
func firstSession() *session {
	newSession(0, leader, "admin").multi(create("/registry", "", persistent))
	return newSession(0, leader, "app")
}

// Creates and deletes 100,000 children, as 28 uses a second do in an hour.
func age(s *session, folder string) {
	for range 500 {
		var creates, removes []any
		for range 200 {
			path := fmt.Sprintf("%s/%016x", folder, rand.Uint64())
			creates, removes = append(creates, create(path, "", persistent)), append(removes, remove(path))
		}
		s.multi(creates...)
		s.multi(removes...)
	}
}

// Takes the lock of kazoo and Curator on new paths and on a much used path, in turns.
func locks() {
	const uses, used = 200, "/registry/used"
	s := firstSession()
	s.multi(create(used, "", persistent))
	age(s, used)
	lockOften := func(path string) figures {
		for range uses {
			prefix := fmt.Sprintf("%s/%016x__lock__", path, rand.Uint64())
			own := firstString(s.call(zkCreate, node(prefix, "", ephemeral|sequential)))
			check(slices.Equal(s.sortedChildren(path), []string{own[len(path)+1:]}), "the contenders of %s", path)
			s.call(zkDelete, own, anyVersion)
		}
		return figures{"ops": uses}
	}
	for round := range 7 {
		fresh := fmt.Sprint("/registry/fresh-", round)
		s.multi(create(fresh, "", persistent))
		phase("fresh", func() figures { return lockOften(fresh) })
		phase("used", func() figures { return lockOften(used) })
	}
}

// A writer of a replicated table, in the shape of ClickHouse's requests. It keeps one part and one entry of the log.
type replica struct {
	*session
	id, inserts int
	lastEntry   string
}

// Takes a block number, commits a part and removes the previous part, reads the log, and at times lists all parts.
func (r *replica) insert() {
	data := newValue(200)
	path := func(folder string, insert int) string {
		return fmt.Sprintf("%s/%s/new_%d_%d_0", table, folder, r.id, insert)
	}
	number := firstString(r.call(zkCreate, node(table+"/numbers/block-", "", ephemeral|sequential)))
	commit := []any{
		create(table+"/log/log-", data, sequential), create(path("blocks", r.inserts), "part", persistent),
		create(path("parts", r.inserts), data, persistent), remove(number),
	}
	if r.inserts > 0 {
		commit = append(commit, remove(r.lastEntry), remove(path("blocks", r.inserts-1)), remove(path("parts", r.inserts-1)))
	}
	r.lastEntry = firstString(r.multi(commit...))
	r.inserts++
	check(firstString(r.call(zkGet, r.lastEntry, noWatch)) == data, "the entry %s", r.lastEntry)
	r.call(zkSet, table+"/pointer", r.lastEntry, anyVersion)
	entries := r.countChildren(table + "/log")
	check(0 < entries && entries <= replicaCount, "the log has %d entries", entries)
	if (r.inserts+r.id)%20 == 0 {
		newParts := r.countChildren(table+"/parts") - childCount
		check(0 < newParts && newParts <= replicaCount, "there are %d new parts", newParts)
	}
}

// Creates 10,000 parts, which are leaves, and 10,000 topics with subtrees. Returns the sorted names of the topics.
func createTree(s *session) (names []string) {
	s.multi(create(topics, "", persistent))
	for _, path := range []string{"", "/numbers", "/log", "/blocks", "/parts", "/pointer"} {
		s.multi(create(table+path, "", persistent))
	}
	var creates []any
	for i := range childCount {
		names = append(names, fmt.Sprintf("orders-events-%04d", i))
		part, topic := fmt.Sprintf("%s/parts/202612_%06d_%06[2]d_0", table, i), topics+"/"+names[i]
		for _, path := range []string{part, topic, topic + "/partitions", topic + "/partitions/0"} {
			creates = append(creates, create(path, "x", persistent))
		}
	}
	for batch := range slices.Chunk(creates, 200) {
		s.multi(batch...)
	}
	return names
}

func znodes() {
	s := firstSession()
	topicNames := createTree(s)
	age(s, table+"/log")
	replicas := make([]replica, replicaCount)
	for i := range replicas {
		replicas[i] = replica{session: newSession(i, i%memberCount, "app"), id: i}
		replicas[i].call(zkSync, table)
	}
	mix := func(span time.Duration) figures {
		return figures{"ops": flatOut(span, replicaCount, func(i int) { replicas[i].insert() })}
	}
	lists := func(path string, expected int) figures {
		return figures{"ops": flatOut(time.Second, 4, func(i int) {
			found := replicas[i*memberCount+leader].countChildren(path)
			check(found == expected, "%s has %d children", path, found)
		})}
	}
	round := func(label string) {
		phase(label+"mix", func() figures { return mix(3 * time.Second) })
		replicas[leader].call(zkSync, table)
		phase(label+"leaves", func() figures { return lists(table+"/parts", childCount+replicaCount) })
		phase(label+"subtrees", func() figures { return lists(topics, childCount) })
	}
	for isWarm := false; !isWarm; isWarm = tell(figures{"ask": "is warm"}) == "True" {
		round("warming up: ")
	}
	for range 3 {
		round("")
	}
	check(slices.Equal(replicas[leader].sortedChildren(topics), topicNames), "the names of the topics")
}
