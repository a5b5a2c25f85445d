# Made from deploy/helm/pemba with tls.allowPlaintext: go test -update, in deploy.
# A name for every node. Nodes must find each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: pemba-peers
  labels:
    app.kubernetes.io/component: peers
    app.kubernetes.io/instance: pemba
    app.kubernetes.io/name: pemba
    app.kubernetes.io/version: 0.13.0
    prometheus-job: pemba
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: pemba
    app.kubernetes.io/instance: pemba
  ports:
    - name: raft
      port: 7000
      targetPort: raft
    - name: grpc
      port: 50051
      targetPort: grpc
    - name: metrics
      port: 9090
      targetPort: metrics
