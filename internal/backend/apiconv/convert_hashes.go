package apiconv

import (
	"github.com/pemba-authz/pemba/internal/replica"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// CompareHashes reports whether members have different hashes at the same revision.
func CompareHashes(hashes []replica.MemberHash) *pembav1.StateHashResponse {
	resp := &pembav1.StateHashResponse{}
	at := map[uint64]string{} // the first hash of each revision
	for _, h := range hashes {
		m := &pembav1.MemberHash{Id: h.ID, Revision: uint64(h.Revision)}
		resp.Hashes = append(resp.Hashes, m)
		if h.Err != nil {
			m.Reason = h.Err.Error()
			continue
		}
		m.Hash = h.Hash.String()
		if first, ok := at[m.Revision]; !ok {
			at[m.Revision] = m.Hash
		} else if first != m.Hash {
			resp.Differ = true
		}
	}
	return resp
}
