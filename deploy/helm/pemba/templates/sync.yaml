{{- $full := include "pemba.fullname" . }}
{{- range $command, $entries := dict "sync" .Values.sync "source" .Values.sources }}
{{- range $key, $sync := $entries }}
{{- $source := eq $command "source" }}
{{- $name := replace "_" "-" $key }}
{{- $args := concat (ternary (list "follow" $key) (list) $source) (.args | default (list)) }}
{{- /* Another name than the nodes have, or their services would select these pods. */}}
{{- $selector := dict "app.kubernetes.io/name" "pemba-sync" "app.kubernetes.io/instance" $.Release.Name "app.kubernetes.io/component" (ternary (print "source." $name) $name $source) }}
{{- $labels := merge (dict) $selector (include "pemba.labels" $ | fromYaml) }}
{{- $tls := $.Values.tls }}
{{- $postgres := or $source (eq (first $args) "postgres") }}
{{- $replicas := int (dig "replicas" 1 $sync) }}
{{- if and (not $postgres) (gt $replicas 1) }}{{ fail (printf "sync.%s.replicas: only postgres supports more than one" $name) }}{{ end }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $full }}-{{ $command }}-{{ $name }}
  labels: {{ toJson $labels }}
spec:
  replicas: {{ $replicas }}
  strategy:
    type: {{ ternary "RollingUpdate" "Recreate" $postgres }}
  selector:
    matchLabels: {{ toJson $selector }}
  template:
    metadata:
      labels: {{ merge (dict "prometheus-job" (printf "sync-%s" (include "pemba.job" $))) $selector (include "pemba.podLabels" $ | fromYaml) $labels | toJson }}
      annotations: {{ toJson $.Values.podAnnotations }}
    spec:
      {{- with include "pemba.pod" $ | trim }}{{ . | nindent 6 }}{{ end }}
      containers:
        - name: {{ $command }}
          {{- include "pemba.image" $ | trim | nindent 10 }}
          securityContext: {{ toJson $.Values.securityContext }}
          resources: {{ .resources | default dict | toJson }}
          {{- include "pemba.resizePolicy" $ | nindent 10 }}
          args:
            - {{ $command }}
            {{- toYaml $args | nindent 12 }}
            - --metrics-addr=:9091
            - --endpoint={{ $full }}.{{ $.Release.Namespace }}.svc:50051
            {{- if not $tls.enabled }}
            - --insecure
            {{- else }}
            - --ca=/etc/pemba/tls/ca.crt
            {{- if $tls.clientCertificates }}
            - --cert=/etc/pemba/tls/tls.crt
            - --key=/etc/pemba/tls/tls.key
            {{- end }}
            {{- end }}
          envFrom:
            - secretRef:
                name: {{ .existingSecret | quote }}
          ports:
            - name: metrics
              containerPort: 9091
          volumeMounts:
            {{- if $source }}
            - {name: spool, mountPath: /tmp}
            {{- end }}
            {{- if $tls.enabled }}
            - {name: tls, mountPath: /etc/pemba/tls, readOnly: true}
            {{- end }}
            {{- with .volumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        {{- if $source }}
        - {name: spool, emptyDir: {}}
        {{- end }}
        {{- if $tls.enabled }}
        - name: tls
          projected:
            defaultMode: 0440
            sources:
              - secret:
                  name: {{ include "pemba.tlsSecret" $ }}
                  items: [{key: ca.crt, path: ca.crt}]
              {{- if $tls.clientCertificates }}
              - secret:
                  name: {{ required "tls.clientSecret: sync needs a client certificate" $tls.clientSecret }}
                  items: [{key: tls.crt, path: tls.crt}, {key: tls.key, path: tls.key}]
              {{- end }}
        {{- end }}
        {{- with .volumes }}{{ toYaml . | nindent 8 }}{{ end }}
{{- if $.Values.serviceMonitor.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $full }}-{{ $command }}-{{ $name }}
  labels: {{ merge (dict) $.Values.serviceMonitor.labels $labels | toJson }}
spec:
  jobLabel: prometheus-job
  selector:
    matchLabels: {{ toJson $selector }}
  podMetricsEndpoints:
    - port: metrics
      interval: {{ $.Values.serviceMonitor.interval }}
{{- end }}
{{- end }}
{{- end }}
