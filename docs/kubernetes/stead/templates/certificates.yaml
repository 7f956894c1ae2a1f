{{- define "stead.certificatesJob" -}}
backoffLimit: 20
template:
  metadata:
    labels:
      {{- include "stead.selector" (list . "certificates") | nindent 6 }}
  spec:
    {{- include "stead.pod" (list . "certificates") | nindent 4 }}
    {{- with .Values.control.pod }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
    serviceAccountName: {{ include "stead.name" . }}-certificates
    restartPolicy: OnFailure
    containers:
      - name: stead
        image: {{ include "stead.image" . }}
        imagePullPolicy: {{ .Values.image.pullPolicy }}
        command: [/usr/bin/stead]
        args:
          - kubernetes
          - certificates
          - --name={{ include "stead.name" . }}
          - --labels=app.kubernetes.io/name=stead,app.kubernetes.io/instance={{ .Release.Name }}
          {{- with include "stead.addedService" . }}
          - --service={{ . }}
          - --cluster={{ include "stead.clusterName" $ }}
          {{- else }}
          - --members={{ .Values.control.replicas }}
          {{- end }}
          - --nodes={{ max .Values.nodes.replicas .Values.tls.nodes }}
        securityContext:
          {{- include "stead.containerSecurity" . | nindent 10 }}
        volumeMounts:
          - {name: tmp, mountPath: /tmp}
    volumes:
      - name: tmp
        emptyDir: {medium: Memory}
{{- end -}}
{{- if and .Values.tls.enabled (not .Values.tls.issuer) -}}
{{- $name := printf "%s-certificates" (include "stead.name" .) -}}
{{- $prefix := include "stead.name" . -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  labels:
    {{- include "stead.labels" (list . "certificates") | nindent 4 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  labels:
    {{- include "stead.labels" (list . "certificates") | nindent 4 }}
rules:
  - apiGroups: [""]
    resources: [secrets]
    verbs: [create]
  - apiGroups: [""]
    resources: [secrets]
    {{- if include "stead.addedService" . }}
    resourceNames: [{{ include "stead.clusterName" . }}-ca]
    verbs: [get]
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [{{ $prefix }}-node-tls, {{ $prefix }}-operator-tls]
    {{- else }}
    resourceNames: [{{ $prefix }}-ca, {{ $prefix }}-control-tls, {{ $prefix }}-node-tls, {{ $prefix }}-proxy-tls, {{ $prefix }}-reader-tls]
    {{- end }}
    verbs: [get, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  labels:
    {{- include "stead.labels" (list . "certificates") | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $name }}
subjects:
  - kind: ServiceAccount
    name: {{ $name }}
    namespace: {{ .Release.Namespace }}
---
# It runs again whenever it changes.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "stead.certificatesJobName" . }}-{{ include "stead.certificatesJob" . | sha256sum | trunc 8 }}
  labels:
    {{- include "stead.labels" (list . "certificates") | nindent 4 }}
spec:
  {{- include "stead.certificatesJob" . | nindent 2 }}
---
# Renews certificates. Running processes use the new ones at once.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "stead.certificatesJobName" . }}
  labels:
    {{- include "stead.labels" (list . "certificates") | nindent 4 }}
spec:
  schedule: "17 3 * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      {{- include "stead.certificatesJob" . | nindent 6 }}
{{- end }}
