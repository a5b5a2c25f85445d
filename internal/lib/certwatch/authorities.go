package certwatch

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
)

// TrustedBy returns an authority of a PEM bundle whose certificates are also accepted by those who
// trust the other bundle; nil if there is none. It compares keys, because an authority that was
// renewed has another certificate.
func TrustedBy(bundle, other []byte) *x509.Certificate {
	trusted := parseBundle(other)
	for _, authority := range parseBundle(bundle) {
		for _, root := range trusted {
			sameKey := bytes.Equal(authority.RawSubjectPublicKeyInfo, root.RawSubjectPublicKeyInfo)
			if sameKey || authority.CheckSignatureFrom(root) == nil {
				return authority
			}
		}
	}
	return nil
}

func parseBundle(bundle []byte) []*x509.Certificate {
	var blocks [][]byte
	for block, rest := pem.Decode(bundle); block != nil; block, rest = pem.Decode(rest) {
		blocks = append(blocks, block.Bytes)
	}
	return parse(blocks)
}
