{{- if .Values.serviceAccount.create }}
# Pemba asks nothing of Kubernetes.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "pemba.serviceAccount" . }}
  labels:
    {{- include "pemba.labels" . | nindent 4 }}
  {{- with .Values.serviceAccount.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
automountServiceAccountToken: false
{{- end }}
