package main

import (
	cryptorand "crypto/rand"
	"encoding/binary"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

var noise = make([]byte, 1<<20)

func init() { must(cryptorand.Read(noise)) }

// Returns a checksum and the present time, followed by random bytes. `size` is at least 12.
func newValue(size int) string {
	value := make([]byte, size)
	copy(value, noise[rand.IntN(len(noise)-size):])
	binary.BigEndian.PutUint64(value[4:], uint64(time.Now().UnixNano()))
	binary.BigEndian.PutUint32(value, crc32.ChecksumIEEE(value[4:]))
	return string(value)
}

func isIntact(value []byte) bool {
	return len(value) > 4 && binary.BigEndian.Uint32(value) == crc32.ChecksumIEEE(value[4:])
}

// The times from the making of values until their arrival.
type delays struct {
	sync.Mutex
	seconds []float64
}

func (d *delays) add(value []byte) {
	delay := time.Since(time.Unix(0, int64(binary.BigEndian.Uint64(value[4:]))))
	d.Lock()
	defer d.Unlock()
	d.seconds = append(d.seconds, delay.Seconds())
}

// Returns the median and the 99th percentile in milliseconds, and begins again.
func (d *delays) take() (p50, p99 float64) {
	d.Lock()
	defer d.Unlock()
	all := d.seconds
	d.seconds = nil
	slices.Sort(all)
	return 1000 * all[len(all)/2], 1000 * all[len(all)*99/100]
}
