{{- define "stead.serviceJob" -}}
backoffLimit: 20
template:
  metadata:
    labels:
      {{- include "stead.selector" (list . "add") | nindent 6 }}
  spec:
    {{- include "stead.pod" (list . "add") | nindent 4 }}
    {{- with .Values.control.pod }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
    automountServiceAccountToken: false
    restartPolicy: OnFailure
    containers:
      - name: stead
        image: {{ include "stead.image" . }}
        imagePullPolicy: {{ .Values.image.pullPolicy }}
        command: [/usr/bin/stead]
        args:
          - kubernetes
          - add-service
          - {{ .Values.cluster.service | quote }}
          {{- range .Values.addTo.routes }}
          - {{ printf "--route=%s" . | quote }}
          {{- end }}
          {{- if .Values.addTo.stateless }}
          - --stateless
          {{- else }}
          {{- include "stead.clusterFlags" . | nindent 10 }}
          {{- end }}
          {{- range .Values.addTo.args }}
          - {{ . | quote }}
          {{- end }}
        env:
          - {name: STEAD_CONTROL, value: "{{ include "stead.control" . }}"}
          {{- include "stead.tlsVariables" (list . (printf "operator-%s" (include "stead.name" .)) "/etc/stead/tls") | nindent 10 }}
        securityContext:
          {{- include "stead.containerSecurity" . | nindent 10 }}
    {{- if .Values.tls.enabled }}
        volumeMounts:
          - {name: tls, mountPath: /etc/stead/tls, readOnly: true}
    volumes:
      {{- include "stead.tlsVolume" (list . "tls" "operator" (include "stead.name" .) "operator") | nindent 6 }}
    {{- end }}
{{- end -}}
{{- $addTo := .Values.addTo | default dict -}}
{{- if $addTo.release -}}
{{- if not (regexMatch "^[a-z0-9]([a-z0-9-]{0,30}[a-z0-9])?$" .Values.cluster.service) -}}
{{- fail "addTo.release needs cluster.service: the name of the new service, with 1 to 32 lower-case letters, digits and inner dashes" -}}
{{- end -}}
{{- if eq (include "stead.clusterName" .) (include "stead.name" .) -}}
{{- fail "addTo.release names the release with the members and proxies, so this release needs another name" -}}
{{- end -}}
{{- if and $addTo.stateless (or (ne .Values.cluster.state "none") .Values.cluster.keys (not (or .Values.service.image (include "stead.syncedService" .)))) -}}
{{- fail "addTo.stateless needs cluster.state none, no cluster.keys, and service.image or sync.service" -}}
{{- end -}}
# It runs again whenever it changes.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "stead.name" . }}-add-{{ include "stead.serviceJob" . | sha256sum | trunc 8 }}
  labels:
    {{- include "stead.labels" (list . "add") | nindent 4 }}
spec:
  {{- include "stead.serviceJob" . | nindent 2 }}
{{- else if or $addTo.routes $addTo.stateless $addTo.args -}}
{{- fail "the values of addTo need addTo.release; the first service gets its routes from stead cluster set routes=…" -}}
{{- end }}
