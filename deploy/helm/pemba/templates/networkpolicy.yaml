{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "pemba.fullname" . }}
  labels:
    {{- include "pemba.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "pemba.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    # The nodes each other.
    - from:
        - podSelector:
            matchLabels:
              {{- include "pemba.selector" . | nindent 14 }}
      ports:
        - port: raft
    # Callers.
    - ports:
        - port: grpc
        - port: http
      {{- with .Values.networkPolicy.clientsFrom }}
      from:
        {{- toYaml . | nindent 8 }}
        {{- if or $.Values.sync $.Values.sources }}
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: pemba-sync
              app.kubernetes.io/instance: {{ $.Release.Name }}
        {{- end }}
      {{- end }}
    # Metrics and profiles ask for no key.
    {{- with .Values.networkPolicy.metricsFrom }}
    - ports:
        - port: metrics
      from:
        {{- toYaml . | nindent 8 }}
    {{- end }}
{{- end }}
