package rpc

import (
	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	fga "github.com/openfga/api/proto/openfga/v1"

	"github.com/pemba-authz/pemba/internal/backend/metrics"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// countItems counts the checks in the response to a batch, whose status is OK even if all of them failed.
func countItems(m *metrics.Set, resp any) {
	switch r := resp.(type) {
	case *v1.CheckBulkPermissionsResponse:
		m.BatchAnswered(metrics.SchemaBatch, len(r.GetPairs()), failedPairs(r.GetPairs()))
	case *v1.BulkCheckPermissionResponse:
		failed := 0
		for _, pair := range r.GetPairs() {
			if pair.GetError() != nil {
				failed++
			}
		}
		m.BatchAnswered(metrics.SchemaBatch, len(r.GetPairs()), failed)
	case *pembav1.EvaluateResponse:
		m.BatchAnswered(metrics.StoreEvaluation, len(r.GetResults()), failedPairs(r.GetResults()))
	case *fga.BatchCheckResponse:
		failed := 0
		for _, result := range r.GetResult() {
			if result.GetError() != nil {
				failed++
			}
		}
		m.BatchAnswered(metrics.StoreBatch, len(r.GetResult()), failed)
	}
}

func failedPairs(pairs []*v1.CheckBulkPermissionsPair) (failed int) {
	for _, pair := range pairs {
		if pair.GetError() != nil {
			failed++
		}
	}
	return failed
}
