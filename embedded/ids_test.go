package embedded_test

import (
	"fmt"

	"github.com/pemba-authz/pemba/embedded"
)

func ExampleEncodeID() {
	id := embedded.EncodeID("bo@example.com")
	fmt.Println(id, embedded.DecodeID(id), embedded.EncodeID("ana"), embedded.EncodeID("*"))
	// Output: =_bo=40example=2ecom bo@example.com ana =_=2a
}
