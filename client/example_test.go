package client_test

import (
	"fmt"

	"github.com/pemba-authz/pemba/client"
)

func ExampleEncodeID() {
	id := client.EncodeID("bo@example.com")
	fmt.Println(id, client.DecodeID(id), client.EncodeID("ana"), client.EncodeID("*"))
	// Output: =_bo=40example=2ecom bo@example.com ana =_=2a
}
