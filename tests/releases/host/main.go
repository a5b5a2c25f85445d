// Host is an application of the package embedded, which the tests build against both the
// last release and the working tree. It must therefore use only released names.
//
// It opens the directory in its argument, and answers each JSON request on standard input
// with one JSON value on standard output.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"os"

	reflection "google.golang.org/grpc/reflection/grpc_reflection_v1"

	"github.com/pemba-authz/pemba/embedded"
)

type request struct {
	Method    string
	Arguments []string
	Values    embedded.Values
}

type response struct {
	Result any
	Error  string
}

type application struct {
	dir string
	db  *embedded.DB
}

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: host DIRECTORY")
	}
	if err := serve(context.Background(), os.Args[1]); err != nil {
		log.Fatal(err)
	}
}

func serve(ctx context.Context, dir string) error {
	db, err := embedded.Open(ctx, dir)
	if err != nil {
		return err
	}
	app := &application{dir: dir, db: db}
	input := json.NewDecoder(os.Stdin)
	output := json.NewEncoder(os.Stdout)
	for {
		var r request
		err := input.Decode(&r)
		if errors.Is(err, io.EOF) {
			return app.db.Close()
		}
		if err != nil {
			return err
		}
		result, err := app.answer(ctx, r)
		answer := response{Result: result}
		if err != nil {
			answer.Error = err.Error()
		}
		if err := output.Encode(answer); err != nil {
			return err
		}
	}
}

func (a *application) answer(ctx context.Context, r request) (any, error) {
	args := r.Arguments
	switch r.Method {
	case "WriteSchema":
		return nil, a.db.WriteSchema(ctx, args[0])
	case "Write":
		return nil, a.db.Write(ctx, args...)
	case "Delete":
		return nil, a.db.Delete(ctx, args...)
	case "Check":
		return a.db.Check(ctx, args[0], args[1], args[2], r.Values)
	case "LookupResources":
		return a.db.LookupResources(ctx, args[0], args[1], args[2], r.Values)
	case "LookupSubjects":
		return a.db.LookupSubjects(ctx, args[0], args[1], args[2], r.Values)
	case "Conn":
		return a.services(ctx)
	case "Open":
		return nil, a.reopen(ctx)
	}
	return nil, fmt.Errorf("unknown method %q", r.Method)
}

func (a *application) reopen(ctx context.Context) error {
	if err := a.db.Close(); err != nil {
		return err
	}
	db, err := embedded.Open(ctx, a.dir)
	if err != nil {
		return err
	}
	a.db = db
	return nil
}

// services returns the set of gRPC services behind Conn.
func (a *application) services(ctx context.Context) (map[string]bool, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := reflection.NewServerReflectionClient(a.db.Conn()).ServerReflectionInfo(ctx)
	if err != nil {
		return nil, err
	}
	err = stream.Send(&reflection.ServerReflectionRequest{MessageRequest: &reflection.ServerReflectionRequest_ListServices{}})
	if err != nil && !errors.Is(err, io.EOF) { // Recv reports why the stream ended
		return nil, err
	}
	list, err := stream.Recv()
	if err != nil {
		return nil, err
	}
	names := map[string]bool{}
	for _, service := range list.GetListServicesResponse().GetService() {
		names[service.GetName()] = true
	}
	// Releases before 0.12.0 also list these, which are useless without authentication.
	delete(names, "pemba.v1.KeyService")
	delete(names, "pemba.portal.v1.SessionService")
	return names, nil
}
