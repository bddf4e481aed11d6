{{- if (.Values.discovery).enabled }}
{{- $values := .Values.discovery }}
{{- $name := printf "%s-discovery" (include "vigilmon.fullname" .) }}
{{- $id := list . "discovery" }}
{{- $namespaces := $values.namespaces | default list | uniq }}
{{- $defaults := toYaml ($values.defaults | default dict) }}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "vigilmon.metadata" (dict "name" $name "id" $id) | nindent 2 }}
automountServiceAccountToken: false
{{- /* Releases of the same name in different namespaces must not share a role. */}}
{{- $role := printf "%s.%s" $name .Release.Namespace }}
{{- $kind := empty $namespaces | ternary "ClusterRole" "Role" }}
{{- range $namespace := $namespaces | default (list "") }}
{{- $metadata := dict "name" $role "labels" (include "vigilmon.labels" $id | fromYaml) }}
{{- if $namespace }}{{ $_ := set $metadata "namespace" $namespace }}{{ end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}
metadata:
  {{- toYaml $metadata | nindent 2 }}
rules:
  - {apiGroups: [networking.k8s.io], resources: [ingresses], verbs: [list]}
  - {apiGroups: [gateway.networking.k8s.io], resources: [httproutes], verbs: [list]}
  - {apiGroups: [traefik.io], resources: [ingressroutes], verbs: [list]}
  - {apiGroups: [batch], resources: [cronjobs], verbs: [list]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}Binding
metadata:
  {{- toYaml $metadata | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: {{ $kind }}
  name: {{ $role }}
subjects:
  - kind: ServiceAccount
    name: {{ $name }}
    namespace: {{ $.Release.Namespace | quote }}
{{- end }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "vigilmon.metadata" (dict "name" $name "id" $id) | nindent 2 }}
data:
  defaults.yaml: |
    {{- $defaults | nindent 4 }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "vigilmon.metadata" (dict "name" $name "id" $id) | nindent 2 }}
spec:
  replicas: 1
  # Two pods with different settings would overwrite each other's changes.
  strategy:
    type: Recreate
  selector:
    matchLabels:
      {{- include "vigilmon.selectorLabels" $id | nindent 6 }}
  template:
    metadata:
      {{- /* The checksum restarts the pod when the defaults change. */}}
      {{- $annotations := merge (dict "checksum/defaults" (sha256sum $defaults)) ($values.podAnnotations | default dict) }}
      {{- include "vigilmon.podMetadata" (dict "id" $id "values" (dict "podLabels" $values.podLabels "podAnnotations" $annotations)) | nindent 6 }}
    spec:
      serviceAccountName: {{ $name }}
      automountServiceAccountToken: true
      {{- include "vigilmon.podSpec" (dict "root" . "values" $values) | nindent 6 }}
      containers:
        - name: discovery
          command: [vigilmon, discover, kubernetes]
          args:
            - {{ printf "--source=%s" ($values.source | default "kubernetes") | quote }}
            - --defaults=/etc/vigilmon/defaults.yaml
            - --every={{ $values.every }}
            - --min-age={{ $values.minAge }}
            - --remove-after={{ $values.removeAfter }}
            {{- if $values.all }}
            - --all
            {{- end }}
            {{- range $namespaces }}
            - --namespace={{ . }}
            {{- end }}
            {{- if .Values.coordinator.enabled }}
            - --ping-url=http://{{ include "vigilmon.serviceHost" . }}:8440
            {{- end }}
          {{- include "vigilmon.container" (dict "root" . "image" .Values.coordinator.image "values" $values) | nindent 10 }}
          env:
            {{- include "vigilmon.discoveryEnv" . | nindent 12 }}
            {{- with $values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          volumeMounts:
            - {name: defaults, mountPath: /etc/vigilmon, readOnly: true}
            - {name: token, mountPath: /run/vigilmon/token, readOnly: true}
            - {name: ca, mountPath: /run/vigilmon/ca, readOnly: true}
      volumes:
        - name: defaults
          configMap:
            name: {{ $name }}
        - name: token
          secret:
            secretName: {{ $values.existingSecret | default (include "vigilmon.secretName" .) | quote }}
            defaultMode: 0440
            items:
              - {key: {{ empty $values.existingSecret | ternary "admin.token" $values.key | quote }}, path: token}
        - name: ca
          secret:
            secretName: {{ .Values.coordinator.enabled | ternary (include "vigilmon.secretName" .) $values.existingSecret | quote }}
            defaultMode: 0440
            items:
              - {key: ca.pem, path: ca.pem}
{{- end }}
