// This program is the notes service of docs/first-application.md.
package main

import (
	"cmp"
	"log"
	"net/http"
	"os"
	"time"

	authzed "github.com/authzed/authzed-go/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

func main() {
	endpoint := cmp.Or(os.Getenv("PEMBA_ENDPOINT"), "127.0.0.1:50051")
	client, err := authzed.NewClient(endpoint, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		log.Fatal(err)
	}
	server := &http.Server{Addr: cmp.Or(os.Getenv("LISTEN"), "127.0.0.1:8081"), Handler: newApp(client), ReadTimeout: 10 * time.Second}
	log.Fatal(server.ListenAndServe())
}
