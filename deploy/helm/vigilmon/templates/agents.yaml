{{- range include "vigilmon.regions" . | fromJsonArray }}
{{- $values := include "vigilmon.regionValues" (list $ .) | fromYaml }}
{{- $name := include "vigilmon.agentName" (list $ .name) }}
{{- $id := list $ "agent" .name }}
---
# The pod name is the agent's name, which must stay the same across restarts.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "vigilmon.metadata" (dict "name" $name "id" $id) | nindent 2 }}
spec:
  replicas: {{ $values.replicas }}
  # Nothing connects to an agent by name, so this Service does not have to exist.
  serviceName: {{ $name }}
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "vigilmon.selectorLabels" $id | nindent 6 }}
  template:
    metadata:
      {{- include "vigilmon.podMetadata" (dict "id" $id "values" $values) | nindent 6 }}
    spec:
      automountServiceAccountToken: false
      {{- include "vigilmon.podSpec" (dict "root" $ "values" $values "ping" $values.ping) | nindent 6 }}
      {{- if not $values.affinity }}
      {{- include "vigilmon.spreadOverNodes" $id | nindent 6 }}
      {{- end }}
      containers:
        - name: agent
          command: [vigilmon-agent]
          {{- include "vigilmon.container" (dict "root" $ "image" $values.image "values" $values) | nindent 10 }}
          env:
            {{- include "vigilmon.agentEnv" (list $ $values) | nindent 12 }}
            {{- with $values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - {name: metrics, containerPort: 9464}
          {{- /* An agent keeps checking while it is disconnected, so that does not make it unready. */}}
          {{- include "vigilmon.probes" "/health/live" | nindent 10 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/vigilmon-agent}
            - {name: credentials, mountPath: /run/vigilmon, readOnly: true}
            {{- with $values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        {{- if not $values.persistence.enabled }}
        - name: data
          emptyDir: {}
        {{- end }}
        - name: credentials
          secret:
            secretName: {{ .existingSecret | default (include "vigilmon.secretName" $) | quote }}
            defaultMode: 0440
            items:
              {{- if .existingSecret }}
              - {key: {{ .key | default "token" | quote }}, path: token}
              {{- else }}
              - {key: {{ .name }}.token, path: token}
              {{- end }}
        {{- with $values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  {{- if $values.persistence.enabled }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        {{- include "vigilmon.claimSpec" $values.persistence | nindent 8 }}
  {{- end }}
{{- include "vigilmon.disruptionBudget" (dict "name" $name "id" $id "replicas" $values.replicas) }}
{{- end }}
