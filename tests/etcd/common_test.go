// Package etcd tests "shoal etcd" from outside. The scripts tests/e2e/test_slow_etcd_*.sh start the servers.
package etcd

import (
	"flag"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

// patience limits each wait for something that must happen.
const patience = 2 * time.Minute

var (
	gatewayList = flag.String("gateways", "", "HOST:PORT of each gateway, separated by commas")
	seed        = flag.Uint64("seed", 1, "chooses the requests")
)

func gateways() []string {
	return strings.Split(*gatewayList, ",")
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// dial returns a connection without etcd's client library, which would refuse or retry some requests.
func dial(t *testing.T, address string) *grpc.ClientConn {
	conn := must(grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithAuthority("#initially=["+address+"]"), // Release 3.5.0 of the library sends this invalid one.
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32)),
		grpc.WithStaticStreamWindowSize(1<<16), grpc.WithStaticConnWindowSize(1<<20))) // An unread stream stalls soon.
	t.Cleanup(func() { conn.Close() })
	return conn
}

func connect(t *testing.T, addresses ...string) *clientv3.Client {
	client := must(clientv3.New(clientv3.Config{Endpoints: addresses, Logger: zap.NewNop()}))
	t.Cleanup(func() { client.Close() })
	return client
}

// noise returns incompressible bytes that depend only on the arguments.
func noise(kind byte, size int) []byte {
	bytes := make([]byte, size)
	rand.NewChaCha8([32]byte{kind}).Read(bytes)
	return bytes
}

func await(t *testing.T, what string, condition func() bool) {
	t.Helper()
	for deadline := time.Now().Add(patience); !condition(); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("%s: not within %v", what, patience)
		}
	}
}
