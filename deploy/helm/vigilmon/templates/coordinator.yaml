{{- if .Values.coordinator.enabled }}
{{- $values := .Values.coordinator }}
{{- $name := include "vigilmon.coordinatorName" . }}
{{- $id := list . "coordinator" }}
{{- $persistent := and $values.persistence.enabled (not .Values.postgres.existingSecret) }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "vigilmon.metadata" (dict "name" $name "id" $id) | nindent 2 }}
spec:
  replicas: {{ $values.replicas }}
  serviceName: {{ include "vigilmon.fullname" . }}
  # No coordinator is ready without the database, which must not keep the others from starting.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "vigilmon.selectorLabels" $id | nindent 6 }}
  template:
    metadata:
      {{- include "vigilmon.podMetadata" (dict "id" $id "values" $values) | nindent 6 }}
    spec:
      automountServiceAccountToken: false
      {{- include "vigilmon.podSpec" (dict "root" . "values" $values) | nindent 6 }}
      {{- if not $values.affinity }}
      {{- include "vigilmon.spreadOverNodes" $id | nindent 6 }}
      {{- end }}
      containers:
        - name: coordinator
          {{- if $values.maintenance }}
          command: [sh, -c, "trap exit TERM; sleep infinity & wait"]
          {{- else }}
          command: [vigilmon-coordinator]
          {{- include "vigilmon.probes" "/health/ready" | nindent 10 }}
          {{- if .Values.postgres.existingSecret }}
          # Keeps serving until the Services have stopped sending new connections to this pod.
          lifecycle:
            preStop:
              exec:
                command: [sleep, "5"]
          {{- end }}
          {{- end }}
          {{- include "vigilmon.container" (dict "root" . "image" $values.image "values" $values) | nindent 10 }}
          env:
            {{- include "vigilmon.coordinatorEnv" . | nindent 12 }}
            {{- with $values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - {name: http, containerPort: 8440}
            - {name: grpc, containerPort: 8441}
            - {name: metrics, containerPort: 9465}
          volumeMounts:
            - {name: data, mountPath: /var/lib/vigilmon}
            - {name: credentials, mountPath: /run/vigilmon, readOnly: true}
            {{- if .Values.postgres.existingSecret }}
            - {name: vigilmon-store, mountPath: /run/vigilmon-store, readOnly: true}
            {{- end }}
            {{- with $values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - name: data
          {{- if $persistent }}
          persistentVolumeClaim:
            claimName: {{ include "vigilmon.claimName" . | quote }}
          {{- else }}
          emptyDir: {}
          {{- end }}
        - name: credentials
          secret:
            secretName: {{ include "vigilmon.secretName" . | quote }}
            defaultMode: 0440
            # A new region changes this list, so the pod restarts once the Secret has its token.
            items:
              {{- range list "secret.key" "ca.pem" "ca.key" "admin.token" }}
              - {key: {{ . }}, path: {{ . }}}
              {{- end }}
              {{- range include "vigilmon.provisionedRegions" . | splitList "," | compact }}
              - {key: {{ . }}.token, path: {{ . }}.token}
              {{- end }}
        {{- with .Values.postgres.existingSecret }}
        # Unlike an environment variable, the file follows a rotated password.
        - name: vigilmon-store
          secret:
            secretName: {{ quote . }}
            defaultMode: 0440
            items:
              - {key: {{ quote $.Values.postgres.key }}, path: url}
        {{- end }}
        {{- with $values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
{{- if and $persistent (not $values.persistence.existingClaim) }}
---
# Unlike a volume claim template, this claim can be resized or replaced by `helm upgrade`.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  {{- include "vigilmon.metadata" (dict "name" (include "vigilmon.claimName" .) "id" $id) | nindent 2 }}
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
spec:
  {{- include "vigilmon.claimSpec" $values.persistence | nindent 2 }}
{{- end }}
{{- include "vigilmon.disruptionBudget" (dict "name" $name "id" $id "replicas" $values.replicas) }}
{{- end }}
