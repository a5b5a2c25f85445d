# Made from deploy/helm/pemba with its defaults: go test -update, in deploy.
# For callers: the nodes that are ready. gRPC keeps its connections; clients that
# should spread their calls resolve the service of the peers instead.
apiVersion: v1
kind: Service
metadata:
  name: pemba
  labels:
    app.kubernetes.io/name: pemba
    app.kubernetes.io/instance: pemba
    app.kubernetes.io/version: "0.10.0"
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: pemba
    app.kubernetes.io/instance: pemba
  ports:
    - name: grpc
      port: 50051
      targetPort: grpc
      appProtocol: kubernetes.io/h2c
    - name: http
      port: 8080
      targetPort: http
