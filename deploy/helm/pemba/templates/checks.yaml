{{- /* Mistakes that the schema cannot express. This file renders nothing. */}}
{{- with .Values.backup }}
{{- $mounted := .existingClaim }}
{{- $directory := printf "%s/" (clean .to) }}
{{- range $.Values.extraVolumeMounts }}
{{- $mounted = or $mounted (hasPrefix (printf "%s/" (clean .mountPath)) $directory) }}
{{- end }}
{{- if and (hasPrefix "/" .to) (not $mounted) }}
{{- fail "backup.to is a directory: set backup.existingClaim to a ReadWriteMany claim, or mount a shared volume there" }}
{{- end }}
{{- if and .existingClaim (not (hasPrefix "/" .to)) }}
{{- fail "backup.existingClaim needs a path in backup.to, such as /var/backups/pemba" }}
{{- end }}
{{- if and .credentialsSecret (not .to) }}
{{- fail "backup.credentialsSecret is set, but without backup.to nothing is backed up" }}
{{- end }}
{{- end }}

{{- /* The pods would refuse to start. A maintenance Job is rendered alone, and serves nothing. */}}
{{- if not (or .Values.tls.enabled .Values.tls.allowPlaintext .Values.maintenance.args) }}
{{- fail "choose how keys reach Pemba: set tls.enabled=true for TLS, or tls.allowPlaintext=true to accept them in plain text, as behind a service mesh" }}
{{- end }}

{{- /* The pods would refuse to start. They also compare the CAs of different Secrets. */}}
{{- if and .Values.peerTLS.enabled .Values.tls.enabled .Values.tls.clientCertificates }}
{{- $peer := .Values.peerTLS.certManager }}
{{- $api := .Values.tls.certManager }}
{{- $sameIssuer := and $peer.enabled $api.enabled (deepEqual $peer.issuerRef $api.issuerRef) }}
{{- if or $sameIssuer (eq (include "pemba.peerSecret" .) (include "pemba.tlsSecret" .)) }}
{{- fail "with tls.clientCertificates, peerTLS needs a Secret and an issuer of its own, or any client could join the cluster" }}
{{- end }}
{{- end }}

{{- /* A removed member that starts with its old volume never becomes ready. */}}
{{- if and .Release.IsUpgrade (not .Values.persistence.reuseClaims) }}
{{- $full := include "pemba.fullname" . }}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace $full | dig "spec" "replicas" 0 | int }}
{{- if $running }}
{{- range untilStep $running (int .Values.replicas) 1 }}
{{- $claim := printf "data-%s-%d" $full . }}
{{- if lookup "v1" "PersistentVolumeClaim" $.Release.Namespace $claim }}
{{- fail (printf "the volume claim %s is left from a scale-down. If `pemba cluster status` shows a healthy cluster without %s-%d, delete the claim; otherwise set persistence.reuseClaims=true" $claim $full .) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
