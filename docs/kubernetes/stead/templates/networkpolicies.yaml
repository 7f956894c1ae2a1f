{{- /* Without certificates, any client that reaches a member or a node is an operator, and any client can read an admin port. */ -}}
{{- if not .Values.tls.enabled }}
{{- $policy := .Values.networkPolicy | default dict }}
{{- $own := dict "podSelector" (dict "matchLabels" (dict "app.kubernetes.io/name" "stead" "app.kubernetes.io/instance" .Release.Name)) }}
{{- $admitted := prepend ($policy.admit | default list) $own }}
{{- $withScrapers := concat $admitted ($policy.scrapers | default list) }}
{{- /* For each component, who reaches all of its ports. */}}
{{- $components := dict "proxy" $withScrapers }}
{{- if include "stead.addedService" . }}
{{- $cluster := dict "app.kubernetes.io/name" "stead" "app.kubernetes.io/instance" .Values.addTo.release }}
{{- $components = dict }}
{{- if not (include "stead.syncedService" .) }}
{{- $from := $withScrapers }}
{{- range list "control" "proxy" }}
{{- $from = append $from (dict "podSelector" (dict "matchLabels" (merge (dict "app.kubernetes.io/component" .) $cluster))) }}
{{- end }}
{{- $_ := set $components "node" $from }}
{{- end }}
{{- if not (include "stead.staysOpen" .) }}
# Policies add up, so this one opens the cluster's members to the pods of this release, and closes nothing.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "stead.name" . }}-members
  labels:
    {{- include "stead.labels" (list . "add") | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- toYaml (merge (dict "app.kubernetes.io/component" "control") $cluster) | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 7400}]
      from:
        {{- toYaml (list $own) | nindent 8 }}
{{- end }}
{{- else if include "stead.syncedService" . }}
{{- $_ := set $components "control" $admitted }}
{{- else if not (include "stead.staysOpen" .) }}
{{- $_ := set $components "control" $withScrapers }}
{{- $_ := set $components "node" $withScrapers }}
{{- end }}
{{- range $component, $from := $components }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "stead.name" $ }}-{{ $component }}
  labels:
    {{- include "stead.labels" (list $ $component) | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "stead.selector" (list $ $component) | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from:
        {{- toYaml $from | nindent 8 }}
    {{- if eq $component "proxy" }}
    # All ports but admin. The ranges are for those that proxies.args adds; some networks ignore them.
    - ports:
        - {port: 8080}
        - {port: 8089}
        - {port: 1, endPort: 8079}
        - {port: 8082, endPort: 65535}
      {{- with $policy.clients }}
      from:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    {{- end }}
{{- end }}
{{- end }}
