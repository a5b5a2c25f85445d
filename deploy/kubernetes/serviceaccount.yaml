# Made from deploy/helm/pemba with tls.allowPlaintext: go test -update, in deploy.
# Pemba asks nothing of Kubernetes.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: pemba
  labels:
    app.kubernetes.io/instance: pemba
    app.kubernetes.io/name: pemba
    app.kubernetes.io/version: 0.13.0
automountServiceAccountToken: false
