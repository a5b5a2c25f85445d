# Made from deploy/helm/pemba with tls.allowPlaintext: go test -update, in deploy.
# For clients: the nodes that are ready. A gRPC connection stays on one node.
apiVersion: v1
kind: Service
metadata:
  name: pemba
  labels:
    app.kubernetes.io/instance: pemba
    app.kubernetes.io/name: pemba
    app.kubernetes.io/version: 0.13.0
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
