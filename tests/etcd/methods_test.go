package etcd

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/genproto/googleapis/api/annotations"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

// A probe is a request in JSON, in which SELF is the id of the member that gets it. If it has an alternative, the
// gateway must refuse it with those words. Otherwise both servers must give the same response.
type probe struct{ request, alternative string }

var probes = map[protoreflect.Name][]probe{
	"Authenticate":         {{`{"name": "a", "password": "b"}`, ""}},
	"AuthEnable":           {{`{}`, ""}},
	"AuthDisable":          {{`{}`, ""}},
	"AuthStatus":           {{`{}`, ""}},
	"UserAdd":              {{`{"name": "a"}`, "--client-ca"}},
	"UserGet":              {{`{"name": "a"}`, ""}},
	"UserList":             {{`{}`, ""}},
	"UserDelete":           {{`{"name": "a"}`, ""}},
	"UserChangePassword":   {{`{"name": "a", "password": "b"}`, ""}},
	"UserGrantRole":        {{`{"user": "a", "role": "r"}`, ""}},
	"UserRevokeRole":       {{`{"name": "a", "role": "r"}`, ""}},
	"RoleAdd":              {{`{"name": "r"}`, "--client-ca"}},
	"RoleGet":              {{`{"role": "r"}`, ""}},
	"RoleList":             {{`{}`, ""}},
	"RoleDelete":           {{`{"role": "r"}`, ""}},
	"RoleGrantPermission":  {{`{"name": "r", "perm": {"key": "YQ=="}}`, ""}},
	"RoleRevokePermission": {{`{"role": "r", "key": "YQ=="}`, ""}},
	"MemberAdd":            {{`{}`, "shoal etcd"}},
	"MemberRemove":         {{`{"ID": 7}`, ""}, {`{"ID": SELF}`, "shoal etcd"}},
	"MemberUpdate":         {{`{"ID": 7, "peerURLs": ["http://127.0.0.1:1"]}`, ""}, {`{"ID": SELF}`, "shoal etcd"}},
	"MemberPromote":        {{`{"ID": 7}`, ""}, {`{"ID": SELF}`, ""}},
	"MoveLeader":           {{`{"targetID": 7}`, ""}, {`{"targetID": SELF}`, ""}},
	"Alarm":                {{`{}`, ""}, {`{"action": 2, "alarm": 1}`, ""}, {`{"action": 1, "alarm": 1}`, "no alarms"}},
	"Defragment":           {{`{}`, ""}},
	"Hash":                 {{`{}`, "shoal status"}},
	"HashKV":               {{`{}`, "shoal status"}},
	"Snapshot":             {{`{}`, "shoal backup"}},
	"Downgrade":            {{`{}`, "shoal upgrade"}},
	"RangeStream":          {{`{}`, "RangeStream"}}, // The version that the gateway reports lacks it too.
}

var testedElsewhere = strings.Fields(`Range Put DeleteRange Txn Compact Watch MemberList Status
	LeaseGrant LeaseRevoke LeaseKeepAlive LeaseTimeToLive LeaseLeases`)

// sendProbe returns the response without its header. It uses gRPC if the path is empty.
func sendProbe(t *testing.T, address string, method protoreflect.MethodDescriptor, path, text string) (proto.Message, *status.Status) {
	conn := dial(t, address)
	self := must(pb.NewMaintenanceClient(conn).Status(t.Context(), &pb.StatusRequest{})).Header.MemberId
	request, response := dynamicpb.NewMessage(method.Input()), dynamicpb.NewMessage(method.Output())
	if err := protojson.Unmarshal([]byte(strings.ReplaceAll(text, "SELF", fmt.Sprint(self))), request); err != nil {
		t.Fatal(err)
	}
	var result *status.Status
	if path == "" {
		name := fmt.Sprintf("/%s/%s", method.Parent().FullName(), method.Name())
		result = status.Convert(conn.Invoke(t.Context(), name, request, response))
	} else {
		result = postJSON(t.Context(), address, strings.TrimPrefix(path, "/v3/"), request)(response)
	}
	if header := method.Output().Fields().ByName("header"); header != nil {
		response.Clear(header)
	}
	return response, result
}

func checkProbe(t *testing.T, method protoreflect.MethodDescriptor, path string, p probe) {
	got, result := sendProbe(t, gateways()[0], method, path, p.request)
	if p.alternative != "" {
		if result.Code() != codes.Unimplemented || !strings.Contains(result.Message(), p.alternative) {
			t.Errorf("%s %s %s: %v", method.Name(), path, p.request, result)
		}
		return
	}
	want, expected := sendProbe(t, *reference, method, path, p.request)
	if !proto.Equal(got, want) || result.String() != expected.String() {
		t.Errorf("%s %s %s: %v, %v; etcd: %v, %v", method.Name(), path, p.request, got, result, want, expected)
	}
}

func TestEveryMethod(t *testing.T) {
	services := (&pb.StatusRequest{}).ProtoReflect().Descriptor().ParentFile().Services()
	for s := range services.Len() {
		for m := range services.Get(s).Methods().Len() {
			method := services.Get(s).Methods().Get(m)
			if probes[method.Name()] == nil && !slices.Contains(testedElsewhere, string(method.Name())) {
				t.Errorf("%s has no test", method.FullName())
			}
			rule := proto.GetExtension(method.Options(), annotations.E_Http).(*annotations.HttpRule)
			for _, p := range probes[method.Name()] {
				checkProbe(t, method, "", p)
				checkProbe(t, method, rule.GetPost(), p)
			}
		}
	}
}

func TestClientWithPassword(t *testing.T) {
	client := must(clientv3.New(clientv3.Config{Endpoints: gateways(), Username: "a", Password: "b", Logger: zap.NewNop()}))
	defer client.Close()
	revision := must(client.Put(t.Context(), "with-password", "v")).Header.Revision
	if response := <-client.Watch(t.Context(), "with-password", clientv3.WithRev(revision)); len(response.Events) != 1 {
		t.Errorf("the watch returns %v", response.Err())
	}
}
