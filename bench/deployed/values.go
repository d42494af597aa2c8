package main

import (
	cryptorand "crypto/rand"
	"encoding/binary"
	"hash/crc32"
	"math/rand/v2"
)

var noise = make([]byte, 1<<20)

func init() { must(cryptorand.Read(noise)) }

// Returns a checksum, followed by random bytes.
func newValue(size int) string {
	value := make([]byte, size)
	copy(value, noise[rand.IntN(len(noise)-size):])
	binary.BigEndian.PutUint32(value, crc32.ChecksumIEEE(value[4:]))
	return string(value)
}

func isIntact(value []byte) bool {
	return len(value) > 4 && binary.BigEndian.Uint32(value) == crc32.ChecksumIEEE(value[4:])
}
