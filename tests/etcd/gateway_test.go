package etcd

import (
	"bufio"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
)

var (
	node      = flag.String("node", "", "the data directory of a running node")
	nodePID   = flag.Int("node-pid", 0, "its process")
	emptyNode = flag.String("empty-node", "", "the data directory of a node in another, empty swarm")
)

// gateway is a process of $SHOAL that serves a space with the name of its test.
type gateway struct {
	*clientv3.Client
	process              *exec.Cmd
	address, node, space string
}

func shoal(arguments ...string) *exec.Cmd {
	command := exec.Command(os.Getenv("SHOAL"), arguments...)
	command.Stderr, command.SysProcAttr = os.Stderr, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return command
}

func startGateway(t *testing.T, node string) *gateway {
	g := &gateway{node: node, space: strings.ToLower(strings.ReplaceAll(t.Name(), "/", "-"))}
	g.process = shoal("etcd", "-d", node, "--space", g.space, "--listen", "127.0.0.1:0")
	output := bufio.NewReader(must(g.process.StdoutPipe()))
	if err := g.process.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if g.process.Process.Signal(syscall.SIGTERM) == nil && g.process.Wait() != nil {
			t.Errorf("the gateway ended with %v", g.process.ProcessState)
		}
	})
	_, g.address, _ = strings.Cut(strings.TrimSpace(must(output.ReadString('\n'))), "http://")
	g.Client = connect(t, g.address)
	return g
}

// spaceSize includes hidden keys.
func (g *gateway) spaceSize() int {
	var space struct{ Size int }
	must(0, json.Unmarshal(must(shoal("space", "-d", g.node, "--json", "stat", g.space).Output()), &space))
	return space.Size
}

// figure reads a number from a file of a process in /proc.
func figure(pid int, file, name string) int {
	text := must(os.ReadFile(fmt.Sprintf("/proc/%d/%s", pid, file)))
	return must(strconv.Atoi(string(regexp.MustCompile(name + `:\s*(\d+)`).FindSubmatch(text)[1])))
}

func (g *gateway) checkMemory(t *testing.T) {
	peak := figure(g.process.Process.Pid, "status", "VmHWM") * 1024
	t.Logf("the gateway's memory peaked at %d MB", peak/1e6)
	if peak >= 100e6 && os.Getenv("SANITIZE") == "" {
		t.Error("that is not under 100 MB")
	}
}

// fill stores keys of 100 bytes.
func (g *gateway) fill(t *testing.T, prefix string, count int) {
	for batch := 0; batch < count; batch += 128 {
		var puts []clientv3.Op
		for i := batch; i < min(batch+128, count); i++ {
			puts = append(puts, clientv3.OpPut(fmt.Sprintf("%s%06d", prefix, i), strings.Repeat("v", 100)))
		}
		must(g.Txn(t.Context()).Then(puts...).Commit())
	}
}
