{{- if .Values.maintenance.args }}
{{- $full := include "pemba.fullname" . }}
{{- /* Only `helm template` finds nothing. A release would repeat the restore at a rollback. */}}
{{- if or .Release.IsUpgrade (lookup "v1" "ServiceAccount" .Release.Namespace "") }}
{{- fail "maintenance.args must not be part of a release: use helm template --show-only templates/maintenance.yaml" }}
{{- end }}
{{- $claim := printf "data-%s-%d" $full (int .Values.maintenance.member) }}
{{- if .Values.maintenance.createClaim }}
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ $claim }}
  labels:
    {{- include "pemba.labels" . | nindent 4 }}
spec:
  {{- with include "pemba.claim" . | trim }}{{ . | nindent 2 }}{{ end }}
---
{{- end }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $full }}-maintenance
  labels:
    {{- include "pemba.labels" . | nindent 4 }}
spec:
  backoffLimit: 0
  template:
    # Without the labels that the services select.
    metadata:
      labels: {{ include "pemba.podLabels" . | fromYaml | toJson }}
      annotations: {{ toJson .Values.podAnnotations }}
    spec:
      restartPolicy: Never
      {{- with include "pemba.pod" . | trim }}{{ . | nindent 6 }}{{ end }}
      {{- with pick .Values.affinity "nodeAffinity" }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.initContainers }}
      initContainers:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: pemba
          {{- with include "pemba.container" . | trim }}{{ . | nindent 10 }}{{ end }}
          args:
            {{- toYaml .Values.maintenance.args | nindent 12 }}
            - --data-dir=/var/lib/pemba/data
            {{- if .Values.maintenance.keySecret }}
            - --backup-key=/etc/pemba/restore/backup.key
            {{- end }}
          {{- if or .Values.maxClusterVersion .Values.extraEnv }}
          env:
            {{- with .Values.maxClusterVersion }}
            - name: PEMBA_MAX_CLUSTER_VERSION
              value: {{ . | quote }}
            {{- end }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- end }}
          volumeMounts:
            - name: data
              mountPath: /var/lib/pemba
            {{- if .Values.maintenance.keySecret }}
            - name: backup-private-key
              mountPath: /etc/pemba/restore
              readOnly: true
            {{- end }}
            {{- with include "pemba.mounts" . | trim }}{{ . | nindent 12 }}{{ end }}
      volumes:
        - name: data
          persistentVolumeClaim:
            claimName: {{ $claim }}
        {{- with .Values.maintenance.keySecret }}
        - name: backup-private-key
          secret:
            secretName: {{ . }}
            defaultMode: 0440
            items:
              - key: backup.key
                path: backup.key
        {{- end }}
        {{- with include "pemba.volumes" . | trim }}{{ . | nindent 8 }}{{ end }}
{{- end }}
