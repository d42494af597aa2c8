package main

import (
	"crypto/tls"
	"crypto/x509"
	"flag"
	"fmt"
	"net"
	"os"
	"strings"

	etcd "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

const (
	etcdPort, zookeeperPort, consulPort, dnsPort = 2379, 2181, 8500, 8600
	leader, follower, otherFollower              = 0, 1, 2 // positions in -members
	memberCount                                  = 3
	noCertificate                                = ""
)

var (
	members     = flag.String("members", "", "three addresses, the leader's first, separated by commas")
	clusterName = flag.String("name", "", "the DNS name in the certificates of all members")
)

// Reads ca.pem and USER.pem from the current folder. The user "app" may write below /registry/, and "admin" everything.
// All servers get the same key exchange, because Go's default costs more, and only Go's servers accept that default.
func security(user string) *tls.Config {
	config := &tls.Config{
		RootCAs: x509.NewCertPool(), ServerName: *clusterName, CurvePreferences: []tls.CurveID{tls.X25519, tls.CurveP256},
	}
	config.RootCAs.AppendCertsFromPEM(must(os.ReadFile("ca.pem")))
	if user != noCertificate {
		config.Certificates = []tls.Certificate{must(tls.LoadX509KeyPair(user+".pem", user+".pem"))}
	}
	return config
}

func address(member, port int) string {
	return fmt.Sprint(strings.Split(*members, ",")[member], ":", port)
}

// Each client has its own address, because servers limit the connections of an address.
func hostOf(client int) net.IP { return net.IPv4(10, 10, byte(client/250), byte(1+client%250)) }

func dialer(client int) *net.Dialer { return &net.Dialer{LocalAddr: &net.TCPAddr{IP: hostOf(client)}} }

func connectEtcd(member int, user string) *etcd.Client {
	endpoints := []string{"https://" + address(member, etcdPort)}
	return must(etcd.New(etcd.Config{Endpoints: endpoints, TLS: security(user), Logger: zap.NewNop()}))
}

// Gives etcd the access control that Witan has from `witan init` and `witan grant`.
func secureEtcd() {
	admin := connectEtcd(leader, "admin")
	must(admin.RoleAdd(ctx, "root"))
	must(admin.RoleAdd(ctx, "app"))
	must(admin.RoleGrantPermission(ctx, "app", "/registry/", "/registry0", etcd.PermissionType(etcd.PermReadWrite)))
	for user, role := range map[string]string{"root": "root", "admin": "root", "app": "app"} {
		must(admin.UserAddWithOptions(ctx, user, "", &etcd.UserAddOptions{NoPassword: true}))
		must(admin.UserGrantRole(ctx, user, role))
	}
	must(admin.AuthEnable(ctx))
}
