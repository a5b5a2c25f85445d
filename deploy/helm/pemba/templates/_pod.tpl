{{/* What the StatefulSet and the maintenance Job share. */}}

{{- define "pemba.pod" -}}
serviceAccountName: {{ include "pemba.serviceAccount" . }}
automountServiceAccountToken: false
enableServiceLinks: false
{{- with .Values.podSecurityContext }}
securityContext:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.imagePullSecrets }}
imagePullSecrets:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ . }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{- define "pemba.image" -}}
{{- with .Values.image }}
image: "{{ .repository }}{{ if .digest }}@{{ .digest }}{{ else }}:{{ .tag | default $.Chart.AppVersion }}{{ end }}"
imagePullPolicy: {{ .pullPolicy }}
{{- end }}
{{- end }}

{{/* Pemba reads its limits of memory and CPU only when it starts. */}}
{{- define "pemba.resizePolicy" -}}
resizePolicy:
  - {resourceName: cpu, restartPolicy: RestartContainer}
  - {resourceName: memory, restartPolicy: RestartContainer}
{{- end }}

{{- define "pemba.container" -}}
{{- include "pemba.image" . }}
{{- with .Values.resources }}
resources:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.securityContext }}
securityContext:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- if or .Values.backup.credentialsSecret .Values.extraEnvFrom }}
envFrom:
  {{- with .Values.backup.credentialsSecret }}
  - secretRef:
      name: {{ . }}
  {{- end }}
  {{- with .Values.extraEnvFrom }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end }}
{{- end }}

{{/* The root file system is read-only, so /tmp is an emptyDir unless the values mount one. */}}
{{- define "pemba.customTmp" -}}
{{- range .Values.extraVolumeMounts }}{{ if eq (clean .mountPath) "/tmp" }}true{{ end }}{{ end }}
{{- end }}

{{- define "pemba.mounts" -}}
{{- if not (include "pemba.customTmp" .) }}
- name: pemba-tmp
  mountPath: /tmp
{{- end }}
{{- if .Values.backup.existingClaim }}
- name: backup-location
  mountPath: {{ .Values.backup.to | quote }}
{{- end }}
{{- with .Values.extraVolumeMounts }}
{{- toYaml . | nindent 0 }}
{{- end }}
{{- end }}

{{- define "pemba.volumes" -}}
{{- if not (include "pemba.customTmp" .) }}
- name: pemba-tmp
  emptyDir: {}
{{- end }}
{{- with .Values.backup.existingClaim }}
- name: backup-location
  persistentVolumeClaim:
    claimName: {{ . }}
{{- end }}
{{- with .Values.extraVolumes }}
{{- toYaml . | nindent 0 }}
{{- end }}
{{- end }}

{{- define "pemba.claim" -}}
accessModes: [ReadWriteOnce]
{{- with .Values.persistence.storageClass }}
storageClassName: {{ . }}
{{- end }}
resources:
  requests:
    storage: {{ .Values.persistence.size }}
{{- end }}
