package servecmd

// foreignServer lists the settings of another server. TestForeignGuide compares the lists
// with its guide.
type foreignServer struct {
	guide    string           // the page that lists them
	prefix   string           // of its variables
	same     string           // flags that Pemba has under the same name
	settings []foreignSetting // the first match counts
}

type foreignSetting struct {
	names  string // patterns of path.Match; case, "-" and "_" do not matter
	advice string
}

// unneeded is the advice for tuning that has no counterpart.
const unneeded = "remove it: Pemba needs no such setting"

var spiceDBServer = foreignServer{
	guide:  "docs/migrate/from-spicedb.md",
	prefix: "SPICEDB_",
	same: "grpc-addr http-addr metrics-addr grpc-preshared-key log-level log-format max-caveat-context-size max-bulk-export-relationships-limit " +
		"mismatch-zed-token-behavior write-relationships-max-updates-per-call update-relationships-max-preconditions-per-call " +
		"readonly-grpc-addr readonly-grpc-enabled readonly-http-addr readonly-http-enabled",
	settings: []foreignSetting{
		{"datastore-engine", "use --data-dir, or --in-memory for the engine memory"},
		{"datastore-conn-uri", "Pemba has no external database: use --data-dir, and copy the data with pemba import"},
		{"datastore-bootstrap-files load-configs", "use --bootstrap, once for each file"},
		{"datastore-bootstrap-overwrite", "use --bootstrap-update-schema, which does not write the relationships again"},
		{"datastore-readonly", "use --grpc-preshared-key with the value read=KEY, which cannot write"},
		{"datastore-gc-window", "use --retention"},
		{"datastore-read-replica-*", "use --non-voter on further members"},
		{"datastore-revision-quantization-* datastore-follower-read-*", "caches are exact; --max-staleness limits the lag of a member"},
		{"grpc-tls-cert-path http-tls-cert-path", "use --tls-cert, for both gRPC and HTTP"},
		{"grpc-tls-key-path http-tls-key-path", "use --tls-key"},
		{"grpc-max-conn-age readonly-grpc-max-conn-age", "use --max-connection-age"},
		{"grpc-max-conn-age-grace readonly-grpc-max-conn-age-grace", "use --stream-timeout, which also limits how long an aged connection stays open"},
		{"grpc-shutdown-drain-delay", "use --drain"},
		{"grpc-shutdown-grace-period", "use --shutdown-grace-period"},
		{"grpc-enabled grpc-network", "gRPC is always served, over TCP at --grpc-addr"},
		{"readonly-grpc-network", "gRPC is served over TCP only"},
		{"grpc-log-*", "use --decision-log"},
		{"http-enabled", "HTTP is always served, at --http-addr"},
		{"http-cors-*", "use --cors-origin"},
		{"metrics-enabled", "metrics are always served, at --metrics-addr"},
		{"metrics-tls-* pprof-*", "metrics and profiles are served in plain text, at --metrics-addr"},
		{"max-lookup-resources-limit max-read-relationships-limit max-delete-relationships-limit", "use --max-page-size"},
		{"max-relationship-context-size", "the limit is fixed, because all members must agree on it: see docs/reference/limits.md"},
		{"streaming-api-response-delay-timeout", "use --stream-idle-timeout"},
		{"enable-memory-protection-middleware", "use --memory-limit"},
		{"dispatch-max-depth", "use --max-depth"},
		{"*-cache-max-cost", "use --cache-size"},
		{"experimental-full-relation-cache*", "remove it: the graph index holds all relations, and is on by default"},
		{"dispatch-cluster-tls-* dispatch-upstream-ca-path", "use --peer-cert, --peer-key and --peer-ca"},
		{"dispatch-cluster-enabled dispatch-cluster-addr dispatch-upstream-addr", "form a cluster with --join, --raft-addr and --bootstrap-expect"},
		{"otel-sample-ratio", "use --trace-ratio"},
		{"otel-insecure", "use --otlp-insecure"},
		{"otel-*", "use --otlp-endpoint"},
		{"telemetry-* skip-release-check", "remove it: Pemba sends no telemetry and checks for no releases"},
		{"schema-prefixes-required disable-version-response watch-api-heartbeat max-lookup-resources-response-batch-size disable-v1-schema-api testing-only-schema-additive-writes termination-log-path datastore-relationship-integrity-* readonly-*-tls-*", "Pemba has no equivalent"},
		{"datastore-* dispatch-* ns-cache-* *-schema-cache-* *-chunk-cache-* enable-* experimental-*-version experimental-*-mode experimental-query-plan experimental-dispatch-* *-max-workers max-datastore-* write-conn-* http-upstream-override-* dashboard-*", unneeded},
	},
}

var openFGAServer = foreignServer{
	guide:  "docs/migrate/from-openfga.md",
	prefix: "OPENFGA_",
	same:   "grpc-addr http-addr metrics-addr log-level log-format request-timeout",
	settings: []foreignSetting{
		{"datastore-engine", "use --data-dir, or --in-memory for the engine memory"},
		{"datastore-uri datastore-username datastore-password", "Pemba has no external database: use --data-dir, and copy the data with pemba import"},
		{"datastore-secondary-*", "use --non-voter on further members"},
		{"authn-method", "use --grpc-preshared-key for preshared, --oidc-issuer for oidc, or --allow-unauthenticated for none"},
		{"authn-preshared-keys", "use --grpc-preshared-key, for both gRPC and HTTP"},
		{"authn-oidc-issuer", "use --oidc-issuer"},
		{"authn-oidc-issuer-aliases", "use --oidc-issuer-alias"},
		{"authn-oidc-audience", "use --oidc-audience, with --oidc-role-claim aud and --oidc-role AUDIENCE=admin"},
		{"authn-oidc-subjects", "use --oidc-role-claim with sub in place of aud, and --oidc-role SUBJECT=admin for each"},
		{"access-control-* authn-oidc-client-id-claims", "use the roles of --key-file or --oidc-role; the option stores= limits a key to some stores"},
		{"grpc-tls-enabled grpc-tls-cert http-tls-enabled http-tls-cert", "use --tls-cert, for both gRPC and HTTP"},
		{"grpc-tls-key http-tls-key", "use --tls-key"},
		{"http-enabled", "HTTP is always served, at --http-addr"},
		{"http-cors-*", "use --cors-origin"},
		{"metrics-enabled", "metrics are always served, at --metrics-addr"},
		{"profiler-*", "profiles are always served, at --metrics-addr"},
		{"playground-*", "the console is always served, under /console/ at --http-addr"},
		{"authzen-base-url", "use --public-url"},
		{"max-tuples-per-write", "use --openfga-max-tuples-per-write"},
		{"max-checks-per-batch-check", "use --openfga-max-checks-per-batch-check"},
		{"max-types-per-authorization-model", "use --openfga-max-types-per-model"},
		{"max-authorization-model-size-in-bytes", "use --openfga-max-model-bytes"},
		{"max-condition-evaluation-cost", "use --openfga-max-condition-cost"},
		{"read-changes-max-page-size", "use --openfga-max-changes-page-size"},
		{"grpc-max-recv-msg-bytes", "use --max-message-bytes"},
		{"resolve-node-limit", "use --max-depth"},
		{"list-objects-max-results list-users-max-results", "lists are never truncated; above --max-lookup-candidates they fail"},
		{"list-objects-deadline list-users-deadline http-upstream-timeout", "use --request-timeout"},
		{"shutdown-timeout", "use --shutdown-grace-period"},
		{"check-*cache-* cache-controller-* cache-ttl-* *-iterator-*", "caches are exact and always on; use --cache-size"},
		{"trace-enabled trace-otlp-endpoint", "use --otlp-endpoint"},
		{"trace-otlp-tls-enabled", "TLS is on unless --otlp-insecure is given or --otlp-endpoint is an http URL"},
		{"trace-sample-ratio trace-sampler", "use --trace-ratio"},
		{"trace-service-name trace-resource-attributes", "set OTEL_SERVICE_NAME or OTEL_RESOURCE_ATTRIBUTES"},
		{"log-timestamp-format", "Pemba has no equivalent"},
		{"datastore-* max-concurrent-* *-throttl* planner-* experimentals resolve-node-breadth-limit changelog-horizon-offset list-objects-pipeline-* context-propagation-* request-duration-* metrics-enable-rpc-histograms", unneeded},
	},
}
