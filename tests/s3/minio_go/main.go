// minio_go HOST:PORT BUCKET POLICY: uses temporary credentials through minio-go, and prints the result of each step.
package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func main() {
	host, bucket, policy := os.Args[1], os.Args[2], os.Args[3]
	ctx := context.Background()
	temporary := must(credentials.NewSTSAssumeRole("http://"+host, credentials.STSAssumeRoleOptions{
		AccessKey: os.Getenv("AWS_ACCESS_KEY_ID"), SecretKey: os.Getenv("AWS_SECRET_ACCESS_KEY"), Policy: policy}))
	client := must(minio.New(host, &minio.Options{Creds: temporary}))

	// This is a multipart upload with signed chunks.
	data := bytes.Repeat([]byte("abcdef"), 1<<20)
	options := minio.PutObjectOptions{PartSize: 5 << 20}
	must(client.PutObject(ctx, bucket, "table/a", bytes.NewReader(data), int64(len(data)), options))
	object := must(client.GetObject(ctx, bucket, "table/a", minio.GetObjectOptions{}))
	fmt.Println(bytes.Equal(must(io.ReadAll(object)), data))

	_, err := client.PutObject(ctx, bucket, "other", bytes.NewReader(data[:1]), 1, options)
	fmt.Println(minio.ToErrorResponse(err).Code)
	_, err = must(credentials.NewLDAPIdentity("http://"+host, "user", "password")).GetWithContext(nil)
	fmt.Println(err)
}
