package main

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"
)

const (
	instanceCount, agentCount = 1000, 2500
	largeService              = "/v1/health/service/web?passing"
	acceptGzip                = "Accept-Encoding: gzip\r\n"
)

// A connection to Consul's API, with the headers of all its requests.
type caller struct {
	net.Conn
	in      *bufio.Reader
	headers string
}

func newCaller(client, port int, user, headers string) *caller {
	conn := must(tls.DialWithDialer(dialer(client), "tcp", address(follower, port), security(user)))
	return &caller{conn, bufio.NewReader(conn), headers}
}

func newApplication(client int, token string) *caller {
	return newCaller(client, consulPort, noCertificate, "X-Consul-Token: "+token+"\r\n"+acceptGzip)
}

// Imitates an agent by its preface and headers. It accepts no compression, which is the member's worst case.
func newAgent(client int, token string) *caller {
	const headers = "X-Consul-Token: %s\r\nX-Witan-Node: host-%d\r\nX-Witan-Address: %s\r\n"
	agent := newCaller(client, etcdPort, noCertificate, fmt.Sprintf(headers, token, client, hostOf(client)))
	must(io.WriteString(agent, "\xffwitan-registry/1\r\n\r\n"))
	return agent
}

func (c *caller) send(method, path, body string) {
	const request = "%s %s HTTP/1.1\r\nHost: %s\r\n%sContent-Length: %d\r\n\r\n%s"
	must(fmt.Fprintf(c, request, method, path, *clusterName, c.headers, len(body), body))
}

func (c *caller) receiveHead() *http.Response {
	succeeds(c.SetDeadline(time.Now().Add(10 * time.Minute)))
	reply := must(http.ReadResponse(c.in, nil))
	if reply.StatusCode != http.StatusOK {
		check(false, "%s: %s", reply.Status, readBody(reply))
	}
	return reply
}

func readBody(reply *http.Response) []byte {
	if reply.Header.Get("Content-Encoding") == "gzip" {
		return must(io.ReadAll(must(gzip.NewReader(reply.Body))))
	}
	return must(io.ReadAll(reply.Body))
}

// Returns the index of the answer.
func (c *caller) call(method, path, body string) string {
	c.send(method, path, body)
	reply := c.receiveHead()
	readBody(reply)
	return reply.Header.Get("X-Consul-Index")
}

func (c *caller) register(service string, i int, version string) {
	const body = `{"Node":"%[1]s-%[2]d","Address":"%[3]s",
		"Service":{"Service":"%[1]s","Port":8080,"Tags":["http","prod"],"Meta":{"version":"%[4]s"}},
		"Check":{"CheckID":"alive","Name":"alive","Status":"passing","ServiceID":"%[1]s"}}`
	c.call("PUT", "/v1/catalog/register", fmt.Sprintf(body, service, i, hostOf(i), version))
}

// Asks DNS for the three addresses of the service db.
func lookUp(dns net.Conn) {
	const header = "\x00\x01\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00" // the id 1, and one question
	succeeds(dns.SetDeadline(time.Now().Add(time.Minute)))
	must(io.WriteString(dns, header+"\x02db\x07service\x06consul\x00"+"\x00\x01\x00\x01"))
	var answer [512]byte
	must(dns.Read(answer[:]))
	errorCode, records := answer[3]&15, binary.BigEndian.Uint16(answer[6:])
	check(errorCode == 0 && records == 3, "DNS has the error %d and %d records", errorCode, records)
}

// Changes one instance while a caller for each token blocks on the service. Every fiftieth answer is searched, and
// all answers must have the same size.
func fanOut(name string, admin *caller, tokens []string, connect func(client int, token string) *caller) {
	callers, sizes := make([]*caller, len(tokens)), make([]int64, len(tokens))
	index := admin.call("GET", largeService, "")
	each(len(callers), 16, func(i int) {
		callers[i] = connect(i, tokens[i])
		callers[i].send("GET", largeService+"&index="+index, "")
	})
	time.Sleep(time.Second) // until all queries block
	dns, version := must(net.Dial("udp", address(follower, dnsPort))), "after-"+index
	phase(name, func() figures {
		stopDns := every(20*time.Millisecond, func() { lookUp(dns) })
		admin.register("web", 0, version)
		each(len(callers), len(callers), func(i int) {
			reply := callers[i].receiveHead()
			sizes[i] = reply.ContentLength
			if i%50 == 0 {
				body := readBody(reply)
				check(bytes.Contains(body, []byte(version)), "the list lacks the change")
				check(bytes.Count(body, []byte(`"Checks"`)) == instanceCount, "the list lacks instances")
			}
			must(io.Copy(io.Discard, reply.Body))
		})
		return figures{"ops": len(callers), "longest_dns_s": stopDns()}
	})
	check(slices.Min(sizes) == slices.Max(sizes), "the callers got different lists")
	for _, c := range callers {
		c.Close()
	}
}

// The file `tokens` has a token for each identity.
func registry() {
	each(10, 10, func(part int) {
		admin := newCaller(0, consulPort, "admin", "")
		for i := part; i < instanceCount; i += 10 {
			admin.register("web", i, "1")
		}
		admin.register("db", part%3, "1")
	})
	admin, tokens := newCaller(0, consulPort, "admin", ""), strings.Fields(string(must(os.ReadFile("tokens"))))
	for range 5 {
		fanOut("one identity", admin, slices.Repeat(tokens[:1], len(tokens)), newApplication)
		fanOut("many identities", admin, tokens, newApplication)
	}
	fanOut("agents", admin, slices.Repeat(tokens, agentCount/len(tokens)), newAgent)
}
