package metrics

import "github.com/prometheus/client_golang/prometheus"

// BatchMethod is a call that answers several checks, each of which may fail by itself.
type BatchMethod uint8

const (
	SchemaBatch     BatchMethod = iota // including AuthZEN's evaluations on the main schema
	StoreBatch                         // OpenFGA's
	StoreEvaluation                    // AuthZEN's in a store
	batchMethods    = iota
)

// batchItems are the counters of one BatchMethod.
type batchItems struct{ all, failed prometheus.Counter }

func (m *Set) registerBatches() {
	all := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "pemba_batch_checks_total", Help: "Checks in the responses to batches, including AuthZEN's evaluations.",
	}, []string{"grpc_method"})
	failed := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "pemba_batch_check_errors_total", Help: "Checks that have an error in the response to their batch.",
	}, []string{"grpc_method"})
	for method, name := range [batchMethods]string{"CheckBulkPermissions", "BatchCheck", "Evaluate"} {
		m.batches[method] = batchItems{all.WithLabelValues(name), failed.WithLabelValues(name)}
	}
	m.Registry.MustRegister(all, failed)
}

// BatchAnswered counts the checks of a batch that has succeeded.
func (m *Set) BatchAnswered(method BatchMethod, checks, failed int) {
	m.batches[method].all.Add(float64(checks))
	m.batches[method].failed.Add(float64(failed))
}
