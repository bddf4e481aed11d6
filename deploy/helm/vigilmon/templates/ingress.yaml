{{- if and .Values.coordinator.enabled .Values.ingress.enabled }}
{{- $name := include "vigilmon.fullname" . }}
{{- $url := urlParse (trim .Values.coordinator.publicUrl) }}
{{- $paths := dict }}
{{- range .Values.ingress.extraHosts }}
{{- $_ := set $paths (lower .) "/" }}
{{- end }}
{{- $_ := set $paths (lower $url.hostname) (trimSuffix "/" $url.path | default "/") }}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  {{- include "vigilmon.metadata" (dict "name" $name "id" (list . "coordinator")) | nindent 2 }}
  {{- with .Values.ingress.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- with .Values.ingress.className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  {{- with .Values.ingress.tlsSecret }}
  tls:
    - secretName: {{ quote . }}
      hosts: {{ keys $paths | sortAlpha | toJson }}
  {{- end }}
  rules:
    {{- range $host, $path := $paths }}
    - host: {{ quote $host }}
      http:
        paths:
          - path: {{ quote $path }}
            pathType: Prefix
            backend:
              service:
                name: {{ $name }}
                port: {name: http}
    {{- end }}
{{- end }}
