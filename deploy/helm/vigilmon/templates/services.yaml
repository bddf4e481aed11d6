{{- if .Values.coordinator.enabled }}
{{- $name := include "vigilmon.fullname" . }}
{{- $id := list . "coordinator" }}
apiVersion: v1
kind: Service
metadata:
  {{- include "vigilmon.metadata" (dict "name" $name "id" $id) | nindent 2 }}
  {{- with .Values.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector:
    {{- include "vigilmon.selectorLabels" $id | nindent 4 }}
  ports:
    - {name: http, port: 8440, targetPort: http}
    # A service mesh must pass the TLS connection through instead of parsing it as gRPC.
    - {name: grpc, port: 8441, targetPort: grpc, appProtocol: tcp}
{{- with .Values.grpcService }}
{{- if .enabled }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "vigilmon.metadata" (dict "name" (printf "%s-grpc" $name) "id" $id) | nindent 2 }}
  {{- with .annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .type }}
  {{- with .loadBalancerSourceRanges }}
  loadBalancerSourceRanges:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  selector:
    {{- include "vigilmon.selectorLabels" $id | nindent 4 }}
  ports:
    - name: grpc
      port: {{ .port }}
      targetPort: grpc
      appProtocol: tcp
      {{- with .nodePort }}
      nodePort: {{ . }}
      {{- end }}
{{- end }}
{{- end }}
{{- end }}
