{{- if .Values.serviceMonitor.enabled }}
# By the service of the peers: nodes that are not ready are those to look at.
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "pemba.fullname" . }}
  labels:
    {{- include "pemba.labelsWith" (list . .Values.serviceMonitor.labels) | nindent 4 }}
spec:
  jobLabel: prometheus-job
  selector:
    matchLabels:
      {{- include "pemba.selector" . | nindent 6 }}
      app.kubernetes.io/component: peers
  endpoints:
    - port: metrics
      interval: {{ .Values.serviceMonitor.interval }}
{{- end }}
{{- if .Values.prometheusRule.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "pemba.fullname" . }}
  labels:
    {{- include "pemba.labelsWith" (list . .Values.prometheusRule.labels) | nindent 4 }}
spec:
  {{- include "pemba.rules" . | nindent 2 }}
{{- end }}
{{- if .Values.dashboard.enabled }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "pemba.fullname" . }}-dashboard
  labels:
    {{- include "pemba.labelsWith" (list . .Values.dashboard.labels) | nindent 4 }}
data:
  pemba.json: |
    {{- .Files.Get "files/pemba.json" | nindent 4 }}
{{- end }}
