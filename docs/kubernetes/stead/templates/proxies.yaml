{{- if not (include "stead.addedService" .) -}}
{{- $name := printf "%s-proxy" (include "stead.name" .) -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ include "stead.name" . }}
  labels:
    {{- include "stead.labels" (list . "proxy") | nindent 4 }}
  {{- with .Values.proxies.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.proxies.service.type }}
  selector:
    {{- include "stead.selector" (list . "proxy") | nindent 4 }}
  ports:
    - {name: {{ ternary "https" "http" (not (empty .Values.proxies.tlsSecret)) }}, port: {{ .Values.proxies.service.port }}, targetPort: clients}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels:
    {{- include "stead.labels" (list . "proxy") | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "stead.selector" (list . "proxy") | nindent 6 }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  labels:
    {{- include "stead.labels" (list . "proxy") | nindent 4 }}
spec:
  {{- if not (kindIs "invalid" .Values.proxies.replicas) }}
  replicas: {{ .Values.proxies.replicas }}
  {{- end }}
  strategy:
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
  selector:
    matchLabels:
      {{- include "stead.selector" (list . "proxy") | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "stead.selector" (list . "proxy") | nindent 8 }}
    spec:
      {{- include "stead.pod" (list . "proxy") | nindent 6 }}
      {{- with .Values.proxies.pod }}
      {{- toYaml . | nindent 6 }}
      {{- end }}
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: {{ add .Values.proxies.stopTimeout 10 }}
      containers:
        - name: stead
          image: {{ include "stead.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command: [/usr/bin/stead]
          args:
            - proxy
            - --id=$(POD_NAME)
            - --data-dir=/var/lib/stead
            - --listen=:8080
            - --advertise=[$(POD_IP)]:8080
            - --admin-listen=:8081
            - --health-listen=:8089
            - --drain-delay=10s # until no machine sends connections to this pod any more
            - --stop-timeout={{ .Values.proxies.stopTimeout }}s
            - --log-format=json
            {{- if .Values.proxies.tlsSecret }}
            - --client-tls-cert=/etc/stead/clients/tls.crt
            - --client-tls-key=/etc/stead/clients/tls.key
            {{- else }}
            - --insecure-clients
            {{- end }}
            {{- if not .Values.tls.enabled }}
            - --insecure
            {{- end }}
            {{- if .Values.proxies.errorPages }}
            - --error-pages=/etc/stead/pages
            {{- end }}
            {{- with include "stead.refuseAlarms" . }}
            - --refuse-alarms={{ . }}
            {{- end }}
            {{- range .Values.proxies.args }}
            - {{ . | quote }}
            {{- end }}
          env:
            {{- include "stead.podNameVariable" . | nindent 12 }}
            - name: POD_IP
              valueFrom:
                fieldRef: {fieldPath: status.podIP}
            - {name: STEAD_CONTROL, value: "{{ include "stead.control" . }}"}
            {{- include "stead.tlsVariables" (list . "proxy" "/etc/stead/tls") | nindent 12 }}
          ports:
            - {name: clients, containerPort: 8080}
            - {name: admin, containerPort: 8081}
            - {name: health, containerPort: 8089}
          {{- include "stead.probes" . | nindent 10 }}
          resources:
            {{- toYaml .Values.proxies.resources | nindent 12 }}
          securityContext:
            {{- include "stead.containerSecurity" . | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/stead}
            {{- if .Values.tls.enabled }}
            - {name: tls, mountPath: /etc/stead/tls, readOnly: true}
            {{- end }}
            {{- if .Values.proxies.tlsSecret }}
            - {name: clients, mountPath: /etc/stead/clients, readOnly: true}
            {{- end }}
            {{- if .Values.proxies.errorPages }}
            - {name: pages, mountPath: /etc/stead/pages, readOnly: true}
            {{- end }}
      volumes:
        - {name: data, emptyDir: {}}
        {{- include "stead.tlsVolume" (list . "tls" "proxy" "${POD_NAME}" "proxy") | nindent 8 }}
        {{- with .Values.proxies.tlsSecret }}
        - name: clients
          secret: {secretName: {{ . }}, defaultMode: 0440}
        {{- end }}
        {{- with .Values.proxies.errorPages }}
        - name: pages
          configMap: {name: {{ . | quote }}}
        {{- end }}
{{- end }}
