{{- if not (include "stead.addedService" .) -}}
{{- $name := printf "%s-control" (include "stead.name" .) -}}
{{- $host := include "stead.podHost" (list . "control") -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels:
    {{- include "stead.labels" (list . "control") | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # members find each other before they are ready
  selector:
    {{- include "stead.selector" (list . "control") | nindent 4 }}
  ports:
    - {name: api, port: 7400}
    - {name: raft, port: 7401}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels:
    {{- include "stead.labels" (list . "control") | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "stead.selector" (list . "control") | nindent 6 }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels:
    {{- include "stead.labels" (list . "control") | nindent 4 }}
spec:
  serviceName: {{ $name }}
  replicas: {{ .Values.control.replicas }}
  # The first member is ready only when the others run. Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "stead.selector" (list . "control") | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "stead.selector" (list . "control") | nindent 8 }}
    spec:
      {{- include "stead.pod" (list . "control") | nindent 6 }}
      {{- with .Values.control.pod }}
      {{- toYaml . | nindent 6 }}
      {{- end }}
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 40 # longer than --stop-timeout: the leader hands leadership over
      containers:
        - name: stead
          image: {{ include "stead.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          workingDir: /tmp # commands by kubectl exec write their files here
          command: [/usr/bin/stead]
          args:
            - control
            - --name=$(POD_NAME)
            - --data-dir=/var/lib/stead/control
            - --listen=:7400
            - --advertise={{ $host }}:7400
            - --raft-listen=:7401
            - --raft-advertise={{ $host }}:7401
            - --join={{ include "stead.members" . }}
            - --expect={{ .Values.control.replicas }}
            - --health-listen=:8089
            - --stop-timeout=30s
            - --log-format=json
            {{- with .Values.cluster.service }}
            - --service={{ . }}
            {{- end }}
            {{- include "stead.clusterFlags" . | nindent 12 }}
            {{- if not .Values.tls.enabled }}
            - --insecure
            {{- else if .Values.tls.issuer }}
            - --tls-cert=/etc/stead/tls/tls.crt
            - --tls-key=/etc/stead/tls/tls.key
            - --tls-ca=/etc/stead/tls/ca.crt
            {{- else }}
            - --tls-cert=/etc/stead/tls/member-$(POD_NAME).pem
            - --tls-key=/etc/stead/tls/member-$(POD_NAME)-key.pem
            - --tls-ca=/etc/stead/tls/ca.pem
            {{- end }}
            {{- range .Values.control.args }}
            - {{ . | quote }}
            {{- end }}
          env:
            {{- include "stead.podNameVariable" . | nindent 12 }}
            # For commands by kubectl exec, which are an operator's.
            - {name: XDG_CACHE_HOME, value: /tmp/.cache} # a restore keeps its progress there
            - {name: STEAD_CONTROL, value: "{{ include "stead.members" . }}"}
            {{- include "stead.tlsVariables" (list . "operator-kubectl" (ternary "/etc/stead/operator" "/etc/stead/tls" (not (empty .Values.tls.issuer)))) | nindent 12 }}
          ports:
            - {name: api, containerPort: 7400}
            - {name: raft, containerPort: 7401}
            - {name: health, containerPort: 8089}
          {{- include "stead.probes" . | nindent 10 }}
          resources:
            {{- toYaml .Values.control.resources | nindent 12 }}
          securityContext:
            {{- include "stead.containerSecurity" . | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/stead}
            - {name: tmp, mountPath: /tmp}
            {{- if .Values.tls.enabled }}
            - {name: tls, mountPath: /etc/stead/tls, readOnly: true}
            {{- if .Values.tls.issuer }}
            - {name: operator, mountPath: /etc/stead/operator, readOnly: true}
            {{- end }}
            {{- end }}
      volumes:
        - {name: tmp, emptyDir: {}}
      {{- if .Values.tls.enabled }}
        {{- include "stead.tlsVolume" (list . "tls" "member" "${POD_NAME}" "control") | nindent 8 }}
        {{- if .Values.tls.issuer }}
        {{- include "stead.tlsVolume" (list . "operator" "operator" "kubectl" "control") | nindent 8 }}
        {{- end }}
      {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
        labels:
          {{- include "stead.selector" (list . "control") | nindent 10 }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.control.storageClass }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.control.storage }}
{{- end }}
