package etcd

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"reflect"

	"github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
)

var etcdJSON = protojson.MarshalOptions{UseProtoNames: true}

// postJSON sends a request to the JSON API. Each call of the result reads one response.
func postJSON(ctx context.Context, address, path string, request proto.Message) func(proto.Message) *status.Status {
	body := bytes.NewReader(must(etcdJSON.Marshal(request)))
	reply := must(http.DefaultClient.Do(must(http.NewRequestWithContext(ctx, "POST", "http://"+address+"/v3/"+path, body))))
	decoder := json.NewDecoder(reply.Body)
	return func(response proto.Message) *status.Status {
		var object map[string]any
		if err := decoder.Decode(&object); err != nil {
			return status.Newf(codes.DataLoss, "%s: %v", reply.Status, err)
		}
		if reply.StatusCode != http.StatusOK {
			code, _ := object["code"].(float64)
			if reply.StatusCode != runtime.HTTPStatusFromCode(codes.Code(code)) {
				return status.Newf(codes.DataLoss, "%s does not fit %v", reply.Status, object)
			}
			return status.Newf(codes.Code(code), "%s", object["message"])
		}
		if path == "watch" || path == "lease/keepalive" {
			object, _ = object["result"].(map[string]any)
		}
		return decodeStrictly(object, response)
	}
}

// decodeStrictly accepts only etcd's spelling: its field names, 64-bit numbers as strings, and no zero values.
func decodeStrictly(object map[string]any, response proto.Message) *status.Status {
	if err := protojson.Unmarshal(must(json.Marshal(object)), response); err != nil {
		return status.Newf(codes.DataLoss, "%v in %.100v", err, object)
	}
	var canonical map[string]any
	if json.Unmarshal(must(etcdJSON.Marshal(response)), &canonical) != nil || !reflect.DeepEqual(object, canonical) {
		return status.Newf(codes.DataLoss, "etcd spells %.100v as %.100v", object, canonical)
	}
	return nil
}
