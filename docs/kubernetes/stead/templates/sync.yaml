{{- $service := include "stead.syncedService" . -}}
{{- if $service -}}
{{- $name := printf "%s-sync" (include "stead.name" .) -}}
{{- if or (ne .Values.cluster.state "none") .Values.service.image -}}
{{- fail "sync.service needs cluster.state none, and takes the place of service.image: Stead cannot move the state of pods that it does not run" -}}
{{- end -}}
{{- $added := include "stead.addedService" . -}}
{{- $operator := ternary (include "stead.name" .) "sync" (not (empty $added)) -}}
{{- if and .Values.tls.enabled (not .Values.tls.issuer) (not $added) -}}
{{- fail "sync.service needs tls.enabled false, or a tls.issuer that also gives the Service's pods the certificates of nodes" -}}
{{- end -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  labels:
    {{- include "stead.labels" (list . "sync") | nindent 4 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  labels:
    {{- include "stead.labels" (list . "sync") | nindent 4 }}
rules:
  # Kubernetes makes up the names of EndpointSlices, so a rule cannot name those of one Service.
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  labels:
    {{- include "stead.labels" (list . "sync") | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $name }}
subjects:
  - kind: ServiceAccount
    name: {{ $name }}
    namespace: {{ .Release.Namespace }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  labels:
    {{- include "stead.labels" (list . "sync") | nindent 4 }}
spec:
  replicas: {{ .Values.sync.replicas | default 2 }}
  selector:
    matchLabels:
      {{- include "stead.selector" (list . "sync") | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "stead.selector" (list . "sync") | nindent 8 }}
    spec:
      {{- include "stead.pod" (list . "sync") | nindent 6 }}
      {{- with .Values.control.pod }}
      {{- toYaml . | nindent 6 }}
      {{- end }}
      serviceAccountName: {{ $name }}
      terminationGracePeriodSeconds: 10
      {{- if $added }}
      initContainers:
        {{- include "stead.awaitService" (list . (printf "operator-%s" $operator)) | nindent 8 }}
      {{- end }}
      containers:
        - name: stead
          image: {{ include "stead.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command: [/usr/bin/stead]
          args:
            - nodes
            - sync
            - {{ printf "--kubernetes=%s" $service | quote }}
            - --watch
            {{- if and .Values.tls.enabled (not .Values.tls.issuer) }}
            - --plain-http # the Service's pods have no certificates
            {{- end }}
            {{- range .Values.sync.args }}
            - {{ . | quote }}
            {{- end }}
          env:
            - {name: STEAD_CONTROL, value: "{{ include "stead.control" . }}"}
            {{- with $added }}
            - {name: STEAD_SERVICE, value: {{ . | quote }}}
            {{- end }}
            {{- include "stead.tlsVariables" (list . (printf "operator-%s" $operator) "/etc/stead/tls") | nindent 12 }}
          resources:
            {{- toYaml .Values.sync.resources | nindent 12 }}
          securityContext:
            {{- include "stead.containerSecurity" . | nindent 12 }}
      {{- if .Values.tls.enabled }}
          volumeMounts:
            - {name: tls, mountPath: /etc/stead/tls, readOnly: true}
      volumes:
        {{- include "stead.tlsVolume" (list . "tls" "operator" $operator "operator") | nindent 8 }}
      {{- end }}
{{- end }}
