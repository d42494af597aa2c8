package main

import (
	"bufio"
	"crypto/tls"
	"encoding/binary"
	"io"
	"net"
	"slices"
)

const (
	zkCreate, zkDelete, zkGet, zkSet, zkSync, zkChildren, zkMulti = 1, 2, 4, 5, 9, 12, 14
	persistent, ephemeral, sequential                             = 0, 1, 2
	anyVersion, allPermissions, noWatch                           = -1, 31, false
	multiHeaderSize                                               = 9
)

// Encodes ints, strings and bools as ZooKeeper does. Bytes are encoded already.
func jute(fields ...any) (out []byte) {
	for _, field := range fields {
		switch value := field.(type) {
		case int:
			out = binary.BigEndian.AppendUint32(out, uint32(value))
		case string:
			out = append(binary.BigEndian.AppendUint32(out, uint32(len(value))), value...)
		case bool:
			out = must(binary.Append(out, binary.BigEndian, value))
		case []byte:
			out = append(out, value...)
		}
	}
	return out
}

func firstInt(encoded []byte) int       { return int(int32(binary.BigEndian.Uint32(encoded))) }
func firstString(encoded []byte) string { return string(encoded[4:][:firstInt(encoded)]) }

// A minimal client of ZooKeeper, because a full client would need more CPU for a long list than the servers do.
// It sends no pings. A reply is valid until the next request.
type session struct {
	net.Conn
	in    *bufio.Reader
	reply []byte
	xid   int
}

func newSession(client, member int, user string) *session {
	const timeoutMs = 40_000
	conn := must(tls.DialWithDialer(dialer(client), "tcp", address(member, zookeeperPort), security(user)))
	s := &session{Conn: conn, in: bufio.NewReader(conn)}
	version, lastZxid, id, password, readOnly := 0, make([]byte, 8), make([]byte, 8), string(make([]byte, 16)), false
	s.exchange(jute(version, lastZxid, timeoutMs, id, password, readOnly))
	return s
}

func (s *session) exchange(request []byte) []byte {
	must(s.Write(jute(len(request), request)))
	size := 4 + firstInt(must(s.in.Peek(4)))
	s.reply = slices.Grow(s.reply[:0], size)[:size]
	must(io.ReadFull(s.in, s.reply))
	return s.reply[4:]
}

func (s *session) call(op int, fields ...any) []byte {
	s.xid++
	reply := s.exchange(jute(s.xid, op, jute(fields...)))
	xid, errorCode := firstInt(reply), firstInt(reply[12:])
	check(xid == s.xid && errorCode == 0, "operation %d: error %d", op, errorCode)
	return reply[16:]
}

func (s *session) countChildren(path string) int { return firstInt(s.call(zkChildren, path, noWatch)) }

func (s *session) sortedChildren(path string) (names []string) {
	reply := s.call(zkChildren, path, noWatch)
	rest := reply[4:]
	for range firstInt(reply) {
		name := firstString(rest)
		names, rest = append(names, name), rest[4+len(name):]
	}
	slices.Sort(names)
	return names
}

// Runs operations from create() and remove(). Returns the result of the first.
func (s *session) multi(operations ...any) []byte {
	endMark := jute(-1, true, -1)
	reply := s.call(zkMulti, jute(operations...), endMark)
	check(firstInt(reply) != -1, "a multi failed")
	return reply[multiHeaderSize:]
}

func node(path, data string, flags int) []byte {
	return jute(path, data, 1, allPermissions, "world", "anyone", flags)
}

func create(path, data string, flags int) any {
	return jute(zkCreate, false, -1, node(path, data, flags))
}

func remove(path string) any { return jute(zkDelete, false, -1, path, anyVersion) }
