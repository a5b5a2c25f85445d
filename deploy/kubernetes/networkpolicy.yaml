# Made from deploy/helm/pemba with tls.allowPlaintext: go test -update, in deploy.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: pemba
  labels:
    app.kubernetes.io/instance: pemba
    app.kubernetes.io/name: pemba
    app.kubernetes.io/version: 0.13.0
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: pemba
      app.kubernetes.io/instance: pemba
  policyTypes: [Ingress]
  ingress:
    # The nodes each other.
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: pemba
              app.kubernetes.io/instance: pemba
      ports:
        - port: raft
    # Callers.
    - ports:
        - port: grpc
        - port: http
    # Metrics and profiles ask for no key.
    - ports:
        - port: metrics
      from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: monitoring
