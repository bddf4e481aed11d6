{{- /*
Creates the keys and tokens before each install and upgrade, and adds the tokens of new regions.
Templates cannot do this: tools that only render them, such as Argo CD, would replace the keys at
each sync. The Secret does not belong to the release, so `helm uninstall` keeps it.
*/ -}}

{{- define "vigilmon.hookMetadata" -}}
{{- $root := index . 0 -}}
{{ include "vigilmon.metadata" (dict "name" (printf "%s-init" (include "vigilmon.fullname" $root)) "id" (list $root "init")) }}
annotations:
  helm.sh/hook: pre-install,pre-upgrade
  helm.sh/hook-weight: {{ index . 1 | quote }}
  helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
{{- end -}}

{{- if and .Values.coordinator.enabled (not .Values.existingSecret) }}
{{- $name := printf "%s-init" (include "vigilmon.fullname" .) }}
{{- $placement := pick .Values.coordinator "nodeSelector" "tolerations" "priorityClassName" }}
{{- /* The coordinator's pod anti-affinity could leave no node for the Job during an upgrade. */}}
{{- $_ := set $placement "affinity" (pick (.Values.coordinator.affinity | default dict) "nodeAffinity") }}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "vigilmon.hookMetadata" (list . -2) | nindent 2 }}
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "vigilmon.hookMetadata" (list . -2) | nindent 2 }}
rules:
  # RBAC cannot restrict `create` to a name.
  - apiGroups: [""]
    resources: [secrets]
    verbs: [create]
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [{{ include "vigilmon.secretName" . }}]
    verbs: [get, update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "vigilmon.hookMetadata" (list . -1) | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $name }}
subjects:
  - kind: ServiceAccount
    name: {{ $name }}
    namespace: {{ .Release.Namespace | quote }}
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "vigilmon.hookMetadata" (list . 0) | nindent 2 }}
spec:
  backoffLimit: 2
  template:
    metadata:
      {{- include "vigilmon.podMetadata" (dict "id" (list . "init") "values" .Values.init) | nindent 6 }}
    spec:
      restartPolicy: Never
      serviceAccountName: {{ $name }}
      automountServiceAccountToken: true
      {{- include "vigilmon.podSpec" (dict "root" . "values" $placement) | nindent 6 }}
      containers:
        - name: init
          command: [vigilmon-coordinator, init]
          args:
            - --kubernetes-secret={{ include "vigilmon.secretName" . }}
            - --address=https://{{ include "vigilmon.serviceHost" . }}:8441
            {{- with include "vigilmon.provisionedRegions" . }}
            - --regions={{ . }}
            {{- end }}
          {{- include "vigilmon.container" (dict "root" . "image" .Values.coordinator.image "values" .Values.init) | nindent 10 }}
{{- end }}
