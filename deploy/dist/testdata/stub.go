// Stub is packaged in place of Pemba by tests that do not run the binary.
package main

func main() {}
