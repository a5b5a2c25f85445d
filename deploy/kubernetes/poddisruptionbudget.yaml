# Made from deploy/helm/pemba with tls.allowPlaintext: go test -update, in deploy.
# One node at a time, however many the cluster could lose: the one that is away
# must have caught up before the next one goes.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: pemba
  labels:
    app.kubernetes.io/instance: pemba
    app.kubernetes.io/name: pemba
    app.kubernetes.io/version: 0.13.0
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: pemba
      app.kubernetes.io/instance: pemba
