{{- $full := include "pemba.fullname" . }}
{{- $peers := printf "*.%s.%s.svc" (include "pemba.peers" .) .Release.Namespace }}
{{- if and .Values.peerTLS.enabled .Values.peerTLS.certManager.enabled }}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $full }}-peer-tls
  labels:
    {{- include "pemba.labels" . | nindent 4 }}
spec:
  secretName: {{ include "pemba.peerSecret" . }}
  commonName: {{ $full }}-peers
  dnsNames:
    - {{ $peers | quote }}
  # Every node calls the others and is called by them.
  usages: [digital signature, server auth, client auth]
  privateKey:
    algorithm: ECDSA
    size: 256
    rotationPolicy: Always
  issuerRef:
    kind: {{ .Values.peerTLS.certManager.issuerRef.kind }}
    name: {{ required "peerTLS.certManager.issuerRef.name: name an issuer that signs nodes of this cluster and nothing else" .Values.peerTLS.certManager.issuerRef.name }}
{{- end }}
{{- if and .Values.tls.enabled .Values.tls.certManager.enabled }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $full }}-tls
  labels:
    {{- include "pemba.labels" . | nindent 4 }}
spec:
  secretName: {{ include "pemba.tlsSecret" . }}
  commonName: {{ $full }}
  dnsNames:
    - {{ printf "%s.%s.svc" $full .Release.Namespace | quote }}
    - {{ $peers | quote }}
    {{- range .Values.tls.certManager.dnsNames }}
    - {{ . | quote }}
    {{- end }}
  usages: [digital signature, server auth{{ if and .Values.tls.clientCertificates (not .Values.tls.clientSecret) }}, client auth{{ end }}]
  privateKey:
    algorithm: ECDSA
    size: 256
    rotationPolicy: Always
  issuerRef:
    kind: {{ .Values.tls.certManager.issuerRef.kind }}
    name: {{ required "tls.certManager.issuerRef.name: name an issuer" .Values.tls.certManager.issuerRef.name }}
{{- end }}
