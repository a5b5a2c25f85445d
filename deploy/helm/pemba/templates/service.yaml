# For clients: the nodes that are ready. A gRPC connection stays on one node.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "pemba.fullname" . }}
  labels:
    {{- include "pemba.labels" . | nindent 4 }}
  {{- with merge dict .Values.service.annotations .Values.serviceAnnotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  {{- with .Values.service.loadBalancerSourceRanges }}
  loadBalancerSourceRanges:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  selector:
    {{- include "pemba.selector" . | nindent 4 }}
  ports:
    - name: grpc
      port: 50051
      targetPort: grpc
      {{- if not .Values.tls.enabled }}
      appProtocol: kubernetes.io/h2c
      {{- end }}
    - name: http
      port: 8080
      targetPort: http
