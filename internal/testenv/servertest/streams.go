package servertest

import (
	"context"
	"errors"
	"io"
	"testing"

	"google.golang.org/grpc"

	consolev1 "github.com/pemba-authz/pemba/server/api/pemba/console/v1"
)

// Drain receives all messages of a stream.
func Drain[M any](stream grpc.ServerStreamingClient[M]) ([]*M, error) {
	var all []*M
	for {
		m, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return all, nil
		}
		if err != nil {
			return all, err
		}
		all = append(all, m)
	}
}

// CountResults returns the number of messages of a stream.
func CountResults[M any](stream interface{ Recv() (M, error) }, err error) (n int, _ error) {
	for ; err == nil; n++ {
		if _, err = stream.Recv(); errors.Is(err, io.EOF) {
			return n, nil
		}
	}
	return 0, err
}

// LastMessage returns the last message of a stream.
func LastMessage[M any](stream grpc.ServerStreamingClient[M]) (last *M, err error) {
	for {
		m, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return last, nil
		}
		if err != nil {
			return nil, err
		}
		last = m
	}
}

// TakeBackup takes a backup and returns the last progress message.
func TakeBackup(ctx context.Context, t *testing.T, c consolev1.BackupServiceClient) (*consolev1.TakeBackupResponse, error) {
	t.Helper()
	stream, err := c.TakeBackup(ctx, &consolev1.TakeBackupRequest{})
	if err != nil {
		t.Fatal(err)
	}
	return LastMessage(stream)
}
