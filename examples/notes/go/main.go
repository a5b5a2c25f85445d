// This program is the notes service of docs/start/first-application.md.
package main

import (
	"cmp"
	"log"
	"net/http"
	"os"
	"time"

	"github.com/pemba-authz/pemba/client"
)

func main() {
	endpoint := cmp.Or(os.Getenv("PEMBA_ENDPOINT"), "127.0.0.1:50051")
	pemba, err := client.Dial(client.Config{Addresses: []string{endpoint}, Key: os.Getenv("PEMBA_TOKEN"), Insecure: true})
	if err != nil {
		log.Fatal(err)
	}
	server := &http.Server{Addr: cmp.Or(os.Getenv("LISTEN"), "127.0.0.1:8081"), Handler: newApp(pemba), ReadTimeout: 10 * time.Second}
	log.Fatal(server.ListenAndServe())
}
