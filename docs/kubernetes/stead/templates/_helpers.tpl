{{/* The name of the release's objects: the release's name, with the chart's if it lacks that. With -control, it must fit
into the 52 characters of a StatefulSet. Earlier versions allowed 45 characters. A release that has such a name keeps it, because
its volumes are found by it. */}}
{{- define "stead.name" -}}
{{- $name := ternary .Release.Name (printf "%s-stead" .Release.Name) (contains "stead" .Release.Name) -}}
{{- $earlier := $name | trunc 45 | trimSuffix "-" -}}
{{- if and (eq (len $earlier) 45) (lookup "apps/v1" "StatefulSet" .Release.Namespace (printf "%s-control" $earlier)) -}}
{{- $earlier -}}
{{- else -}}
{{- $name | trunc 44 | trimSuffix "-" -}}
{{- end -}}
{{- end }}

{{/* The name of the service that this release adds to the cluster of another; empty if the release has its own members. */}}
{{- define "stead.addedService" -}}
{{- if (.Values.addTo | default dict).release -}}
{{ .Values.cluster.service | default "?" }}
{{- end -}}
{{- end }}

{{/* The name of the objects of the release that has the members. */}}
{{- define "stead.clusterName" -}}
{{- $release := (.Values.addTo | default dict).release | default .Release.Name -}}
{{ include "stead.name" (dict "Release" (dict "Name" $release "Namespace" .Release.Namespace)) }}
{{- end }}

{{/* The settings of a new cluster or service, as arguments. */}}
{{- define "stead.clusterFlags" -}}
{{- with .Values.cluster -}}
- --state={{ .state }}
{{- if and (eq .state "managed") (ne (toString .replicas) "auto") }}
- --replicas={{ .replicas }}
{{- end }}
- --slots={{ int .slots }}
{{- with .groups }}
- --groups={{ int . }}
{{- end }}
{{- range .keys }}
- {{ printf "--keys=%s" . | quote }}
{{- end }}
{{- end }}
{{- end }}

{{/* The name of the CronJob for certificates, which may have 52 characters. A hash keeps long names of releases apart. */}}
{{- define "stead.certificatesJobName" -}}
{{- $name := include "stead.name" . -}}
{{- if gt (len $name) 39 -}}
{{- $name = printf "%s-%s" ($name | trunc 32 | trimSuffix "-") ($name | sha256sum | trunc 6) -}}
{{- end -}}
{{ $name }}-certificates
{{- end }}

{{/* A flag: a value in a new installation, and from then on what the nodes' StatefulSet remembers. Empty: the flag's default.
Call it with (list $ "flag" "value").
Without access to the cluster, as in helm template, every upgrade looks like an installation. There, lookup returns not even an empty list. */}}
{{- define "stead.foundingFlag" -}}
{{- $flag := index . 1 -}}
{{- $value := index . 2 -}}
{{- with first . -}}
{{- $nodes := lookup "apps/v1" "StatefulSet" .Release.Namespace (printf "%s-node" (include "stead.name" .)) -}}
{{- if $nodes -}}
{{- dig "metadata" "annotations" (printf "stead.io/%s" $flag) "" $nodes -}}
{{- else if and .Release.IsInstall (lookup "apps/v1" "StatefulSet" .Release.Namespace "") -}}
{{- $value -}}
{{- end -}}
{{- end -}}
{{- end }}

{{- define "stead.keepDeleted" -}}
{{ include "stead.foundingFlag" (list . "keep-deleted" "1h") }}
{{- end }}

{{- define "stead.idle" -}}
{{ include "stead.foundingFlag" (list . "idle" "10m") }}
{{- end }}

{{- define "stead.refuseAlarms" -}}
{{- if not (or (include "stead.syncedService" .) (include "stead.addedService" .)) -}}
{{ include "stead.foundingFlag" (list . "refuse-alarms" "true") }}
{{- end -}}
{{- end }}

{{/* The existing Service whose pods are the nodes; empty if the chart runs the nodes. helm upgrade --reuse-values can leave sync out. */}}
{{- define "stead.syncedService" -}}
{{ (.Values.sync | default dict).service | default "" }}
{{- end }}

{{/* Not empty if members and nodes stay open to all pods. They do in an installation that has had no policy for its members, because
its pods may use them through client libraries. That ends when networkPolicy.admit is set. */}}
{{- define "stead.staysOpen" -}}
{{- $name := printf "%s-control" (include "stead.clusterName" .) -}}
{{- $isDecided := and (kindIs "slice" (.Values.networkPolicy | default dict).admit) (not (include "stead.addedService" .)) -}}
{{- if and (not $isDecided) (lookup "apps/v1" "StatefulSet" .Release.Namespace $name) -}}
{{- if not (lookup "networking.k8s.io/v1" "NetworkPolicy" .Release.Namespace $name) -}}
true
{{- end -}}
{{- end -}}
{{- end }}

{{- define "stead.image" -}}
{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
{{- end }}

{{/* Labels that never change, of one component: call it with (list $ "node"). */}}
{{- define "stead.selector" -}}
app.kubernetes.io/name: stead
app.kubernetes.io/instance: {{ (index . 0).Release.Name }}
app.kubernetes.io/component: {{ index . 1 }}
{{- end }}

{{- define "stead.labels" -}}
{{ include "stead.selector" . }}
app.kubernetes.io/version: {{ (index . 0).Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ (index . 0).Release.Service }}
helm.sh/chart: stead-{{ (index . 0).Chart.Version }}
{{- end }}

{{/* The DNS name of this pod of a StatefulSet. It stays the same when the pod gets another address. */}}
{{- define "stead.podHost" -}}
$(POD_NAME).{{ include "stead.name" (index . 0) }}-{{ index . 1 }}.{{ (index . 0).Release.Namespace }}.svc.{{ (index . 0).Values.clusterDomain }}
{{- end }}

{{/* The addresses of all members. */}}
{{- define "stead.members" -}}
{{- $name := include "stead.clusterName" . -}}
{{- range $i := until (int .Values.control.replicas) -}}
{{- if $i }},{{ end }}{{ $name }}-control-{{ $i }}.{{ $name }}-control.{{ $.Release.Namespace }}.svc.{{ $.Values.clusterDomain }}:7400
{{- end -}}
{{- end }}

{{/* Where nodes and proxies find the members. Those that begin with one member also get its Service, which leads to members that are
added later. Otherwise they would count as down while the first member's pod is replaced. So do those of an added service, whose
release does not know the number of members. */}}
{{- define "stead.control" -}}
{{ include "stead.members" . }}
{{- if or (eq (int .Values.control.replicas) 1) (include "stead.addedService" .) -}}
,{{ include "stead.clusterName" . }}-control.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}:7400
{{- end -}}
{{- end }}

{{/* What all pods have in common. */}}
{{- define "stead.pod" -}}
{{- $root := index . 0 -}}
{{- $component := index . 1 -}}
enableServiceLinks: false # their variables begin with STEAD_, as those of flags do
securityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
{{- if not (has $component (list "certificates" "add")) }}
topologySpreadConstraints:
  {{- range tuple "topology.kubernetes.io/zone" "kubernetes.io/hostname" }}
  - topologyKey: {{ . }}
    maxSkew: 1
    whenUnsatisfiable: ScheduleAnyway
    labelSelector:
      matchLabels:
        {{- include "stead.selector" (list $root $component) | nindent 8 }}
  {{- end }}
{{- end }}
{{- end }}

{{- define "stead.containerSecurity" -}}
allowPrivilegeEscalation: false
readOnlyRootFilesystem: true
capabilities:
  drop: [ALL]
{{- end }}

{{/* Probes on the port that speaks plain HTTP. */}}
{{- define "stead.probes" -}}
livenessProbe:
  httpGet: {path: /livez, port: health}
  periodSeconds: 10
  timeoutSeconds: 5
  failureThreshold: 6
readinessProbe:
  httpGet: {path: /readyz, port: health}
  periodSeconds: 2
  timeoutSeconds: 2
{{- end }}

{{- define "stead.podNameVariable" -}}
- name: POD_NAME
  valueFrom:
    fieldRef: {fieldPath: metadata.name}
{{- end }}

{{/* A container that waits until the cluster has the added service. Call it with (list $ "node-$(POD_NAME)"), the name of the pod's
certificate. */}}
{{- define "stead.awaitService" -}}
{{- $root := index . 0 -}}
- name: await-service
  image: {{ include "stead.image" $root }}
  imagePullPolicy: {{ $root.Values.image.pullPolicy }}
  command: [/usr/bin/stead]
  args: [kubernetes, await-service, --service={{ include "stead.addedService" $root }}]
  env:
    {{- include "stead.podNameVariable" $root | nindent 4 }}
    - {name: STEAD_CONTROL, value: "{{ include "stead.control" $root }}"}
    {{- include "stead.tlsVariables" (list $root (index . 1) "/etc/stead/tls") | nindent 4 }}
  securityContext:
    {{- include "stead.containerSecurity" $root | nindent 4 }}
  {{- if $root.Values.tls.enabled }}
  volumeMounts:
    - {name: tls, mountPath: /etc/stead/tls, readOnly: true}
  {{- end }}
{{- end }}

{{/* The variables with a process's certificate: call it with (list $ "node-$(POD_NAME)" "/etc/stead/tls"). */}}
{{- define "stead.tlsVariables" -}}
{{- $tls := (index . 0).Values.tls -}}
{{- $dir := index . 2 -}}
{{- if and $tls.enabled $tls.issuer -}}
- {name: STEAD_TLS_CERT, value: {{ $dir }}/tls.crt}
- {name: STEAD_TLS_KEY, value: {{ $dir }}/tls.key}
- {name: STEAD_TLS_CA, value: {{ $dir }}/ca.crt}
{{- else if $tls.enabled -}}
- {name: STEAD_TLS_CERT, value: {{ $dir }}/{{ index . 1 }}.pem}
- {name: STEAD_TLS_KEY, value: {{ $dir }}/{{ index . 1 }}-key.pem}
- {name: STEAD_TLS_CA, value: {{ $dir }}/ca.pem}
{{- end }}
{{- end }}

{{/* The volume with a component's certificates: call it with (list $ "tls" "node" "${POD_NAME}" "node"), which are the volume's
name, the role, the common name and the component. */}}
{{- define "stead.tlsVolume" -}}
{{- $root := index . 0 -}}
{{- $tls := $root.Values.tls -}}
{{- if and $tls.enabled $tls.issuer -}}
- name: {{ index . 1 }}
  csi:
    driver: csi.cert-manager.io
    readOnly: true
    volumeAttributes:
      csi.cert-manager.io/issuer-name: {{ $tls.issuer.name }}
      csi.cert-manager.io/issuer-kind: {{ $tls.issuer.kind | default "Issuer" }}
      csi.cert-manager.io/issuer-group: {{ $tls.issuer.group | default "cert-manager.io" }}
      csi.cert-manager.io/organizations: stead-{{ index . 2 }}
      {{- if and (eq (index . 2) "node") (include "stead.addedService" $root) }}
      csi.cert-manager.io/organizationalunits: stead-service-{{ include "stead.addedService" $root }}
      {{- end }}
      csi.cert-manager.io/common-name: {{ index . 3 | quote }}
      csi.cert-manager.io/key-usages: digital signature,client auth,server auth
      csi.cert-manager.io/fs-group: "65532"
{{- else if $tls.enabled -}}
- name: {{ index . 1 }}
  secret:
    secretName: {{ include "stead.name" $root }}-{{ index . 4 }}-tls
    defaultMode: 0440
{{- end }}
{{- end }}
