{{- if not (include "stead.syncedService" .) -}}
{{- $name := printf "%s-node" (include "stead.name" .) -}}
{{- $own := not (empty .Values.service.image) -}}
{{- if and $own (not .Values.service.command) -}}
{{- fail "service.command is needed: the command that starts your service, as in its image" -}}
{{- end -}}
{{- $perKey := .Values.service.perKey -}}
{{- if and $perKey (or (not $own) .Values.service.sqlite (ne .Values.cluster.state "managed")) -}}
{{- fail "service.perKey needs service.image and cluster.state managed, and takes the place of service.sqlite" -}}
{{- end -}}
{{- if and $perKey .Release.IsInstall (not (regexMatch "--(confine|sandbox|no-isolation)(=true)?( |$)" (join " " .Values.nodes.args))) -}}
{{- fail "the programs of keys must be isolated, and the chart cannot see what the machines allow: add --confine to nodes.args if they have Linux 6.12, or else --sandbox with its settings in docs/operating/kubernetes.md; if all tenants may read and change each other's data, add --no-isolation" -}}
{{- end -}}
{{- if and $own (eq .Values.cluster.state "managed") (not $perKey) (not .Values.service.sqlite) (not (has "--memory-state" .Values.nodes.args)) -}}
{{- fail "cluster.state is managed: set service.sqlite to your service's SQLite files, service.perKey, or cluster.state to none if its state does not move" -}}
{{- end -}}
{{- if and (eq .Values.cluster.state "managed") .Values.nodes.replicas (lt (int .Values.nodes.replicas) (int .Values.cluster.replicas)) -}}
{{- fail (printf "%v nodes cannot hold %v replicas of each slot: set nodes.replicas or cluster.replicas" .Values.nodes.replicas .Values.cluster.replicas) -}}
{{- end -}}
{{- if and (not $own) (eq .Values.cluster.state "hooks") -}}
{{- fail "cluster.state hooks is for your own service: set service.image" -}}
{{- end -}}
{{- $archive := .Values.archive | default dict -}}
{{- range $name := list "credentialsSecret" "caSecret" -}}
{{- if and (get $archive $name) (not $archive.keySecret) -}}
{{- fail (printf "archive.%s needs archive.keySecret" $name) -}}
{{- end -}}
{{- end -}}
{{- /* The archive's Secrets that are set, each with its entry. */ -}}
{{- $secrets := list -}}
{{- range $entry := list "key" "credentials" -}}
{{- with get $archive (printf "%sSecret" $entry) -}}
{{- $secrets = append $secrets (dict "entry" $entry "name" .) -}}
{{- end -}}
{{- end -}}
{{- $keepDeleted := and $perKey (include "stead.keepDeleted" .) -}}
{{- $idle := and $perKey (include "stead.idle" .) -}}
{{- $refuseAlarms := include "stead.refuseAlarms" . -}}
{{- $added := include "stead.addedService" . -}}
{{- $program := ternary "/opt/stead/stead" "/usr/bin/stead" $own -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels:
    {{- include "stead.labels" (list . "node") | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # the ring says which node gets requests
  selector:
    {{- include "stead.selector" (list . "node") | nindent 4 }}
  ports:
    - {name: node, port: 7500}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels:
    {{- include "stead.labels" (list . "node") | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "stead.selector" (list . "node") | nindent 6 }}
---
# A pod that ends asks how many nodes are left, so that it moves its slots away only when it does not come back.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  labels:
    {{- include "stead.labels" (list . "node") | nindent 4 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  labels:
    {{- include "stead.labels" (list . "node") | nindent 4 }}
rules:
  - apiGroups: [apps]
    resources: [statefulsets]
    resourceNames: [{{ $name }}]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  labels:
    {{- include "stead.labels" (list . "node") | nindent 4 }}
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
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels:
    {{- include "stead.labels" (list . "node") | nindent 4 }}
  {{- if or $keepDeleted $idle $refuseAlarms }}
  annotations:
    {{- with $keepDeleted }}
    stead.io/keep-deleted: {{ . | quote }}
    {{- end }}
    {{- with $idle }}
    stead.io/idle: {{ . | quote }}
    {{- end }}
    {{- with $refuseAlarms }}
    stead.io/refuse-alarms: {{ . | quote }}
    {{- end }}
  {{- end }}
spec:
  serviceName: {{ $name }}
  replicas: {{ .Values.nodes.replicas }}
  # Nodes that join or leave together are planned together. Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "stead.selector" (list . "node") | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "stead.selector" (list . "node") | nindent 8 }}
    spec:
      {{- include "stead.pod" (list . "node") | nindent 6 }}
      {{- with .Values.nodes.pod }}
      {{- toYaml . | nindent 6 }}
      {{- end }}
      serviceAccountName: {{ $name }}
      {{- if $perKey }}
      shareProcessNamespace: true # the pod's first process then reaps the orphans of programs
      {{- end }}
      terminationGracePeriodSeconds: {{ add .Values.nodes.drainTimeout 60 }}
      {{- if or $own $added }}
      initContainers:
      {{- end }}
      {{- if $added }}
        {{- include "stead.awaitService" (list . "node-$(POD_NAME)") | nindent 8 }}
      {{- end }}
      {{- if $own }}
        - name: program
          image: {{ include "stead.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command: [/usr/bin/stead]
          args: [kubernetes, copy-program, /opt/stead/stead]
          securityContext:
            {{- include "stead.containerSecurity" . | nindent 12 }}
          volumeMounts:
            - {name: program, mountPath: /opt/stead}
      {{- end }}
      containers:
        - name: {{ ternary "service" "stead" $own }}
          image: {{ ternary .Values.service.image (include "stead.image" .) $own }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command: [{{ $program }}]
          args:
            - {{ ternary "sidecar" "node" $own }}
            - --data-dir=/var/lib/stead/node
            - --listen=:7500
            - --advertise={{ include "stead.podHost" (list . "node") }}:7500
            - --health-listen=:8089
            - --replace # a pod whose disk was lost returns with an empty one
            - --stop-timeout=30s
            - --log-format=json
            {{- with .Values.cluster.service }}
            - --service={{ . }}
            {{- end }}
            {{- if not .Values.tls.enabled }}
            - --insecure
            {{- end }}
            {{- range $secrets }}
            - --archive-{{ .entry }}-file=/etc/stead/archive-{{ .entry }}/{{ .entry }}
            {{- end }}
            {{- if $own }}
            {{- if $perKey }}
            - --per-key
            {{- with $keepDeleted }}
            - --keep-deleted={{ . }}
            {{- end }}
            {{- with $idle }}
            - --idle={{ . }}
            {{- end }}
            {{- range .Values.service.env }}
            - {{ printf "--env=%s" .name | quote }}
            {{- end }}
            {{- else }}
            - --upstream=127.0.0.1:{{ .Values.service.port }}
            {{- end }}
            - --admin-listen=:7501
            - {{ printf "--health=%s" .Values.service.health | quote }}
            {{- if and (eq .Values.cluster.state "hooks") (not (contains "--move-when-idle" (join " " .Values.nodes.args))) }}
            - --hooks
            {{- end }}
            {{- with .Values.service.sqlite }}
            - {{ printf "--sqlite=%s" . | quote }}
            {{- end }}
            {{- end }}
            {{- range .Values.nodes.args }}
            - {{ . | quote }}
            {{- end }}
            {{- if $own }}
            - --
            {{- range .Values.service.command }}
            - {{ . | quote }}
            {{- end }}
            {{- end }}
          env:
            {{- include "stead.podNameVariable" . | nindent 12 }}
            # These are also for the preStop hook.
            - {name: STEAD_ID, value: $(POD_NAME)}
            - {name: STEAD_CONTROL, value: "{{ include "stead.control" . }}"}
            {{- with $added }}
            - {name: STEAD_SERVICE, value: {{ . | quote }}}
            {{- end }}
            - name: STEAD_ZONE # empty before Kubernetes 1.35
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}
            {{- include "stead.tlsVariables" (list . "node-$(POD_NAME)" "/etc/stead/tls") | nindent 12 }}
            {{- if $own }}
            {{- with .Values.service.env }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
            {{- end }}
          lifecycle:
            preStop:
              exec:
                command:
                  - {{ $program }}
                  - kubernetes
                  - stop-node
                  - --stateful-set={{ $name }}
                  - --timeout={{ .Values.nodes.drainTimeout }}s
          ports:
            - {name: node, containerPort: 7500}
            {{- if $own }}
            - {name: admin, containerPort: 7501}
            {{- end }}
            - {name: health, containerPort: 8089}
          {{- include "stead.probes" . | nindent 10 }}
          resources:
            {{- toYaml .Values.nodes.resources | nindent 12 }}
          securityContext:
            {{- $security := include "stead.containerSecurity" . | fromYaml }}
            {{- if $own }}
            {{- $security = mergeOverwrite $security .Values.service.securityContext }}
            {{- end }}
            {{- toYaml $security | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/stead, subPath: stead}
            {{- if $own }}
            - {name: data, mountPath: /data, subPath: service}
            - {name: program, mountPath: /opt/stead, readOnly: true}
            - {name: tmp, mountPath: /tmp}
            {{- end }}
            {{- if .Values.tls.enabled }}
            - {name: tls, mountPath: /etc/stead/tls, readOnly: true}
            {{- end }}
            {{- range $secrets }}
            - {name: archive-{{ .entry }}, mountPath: /etc/stead/archive-{{ .entry }}, readOnly: true}
            {{- end }}
            {{- if $archive.caSecret }}
            # Stead trusts each file of this directory. SSL_CERT_FILE would also replace the CAs of your service.
            - {name: archive-ca, mountPath: /etc/ssl/certs/stead-archive-ca.crt, subPath: ca.crt, readOnly: true}
            {{- end }}
      {{- if or $own .Values.tls.enabled $secrets }}
      volumes:
        {{- with $archive.caSecret }}
        - name: archive-ca
          secret:
            secretName: {{ . | quote }}
            items: [{key: ca.crt, path: ca.crt}]
        {{- end }}
        {{- range $secrets }}
        - name: archive-{{ .entry }}
          secret:
            secretName: {{ .name | quote }}
            items: [{key: {{ .entry }}, path: {{ .entry }}}]
            defaultMode: 0440
        {{- end }}
        {{- if $own }}
        - {name: program, emptyDir: {}}
        - {name: tmp, emptyDir: {}}
        {{- end }}
        {{- include "stead.tlsVolume" (list . "tls" "node" "${POD_NAME}" "node") | nindent 8 }}
      {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
        labels:
          {{- include "stead.selector" (list . "node") | nindent 10 }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.nodes.storageClass }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.nodes.storage }}
{{- end }}
