{{- with (include "tidelog.splitSettings" . | fromJson).secrets }}
# The settings that are passwords or keys. Everyone who may view pods could read them in the arguments.
apiVersion: v1
kind: Secret
metadata: { name: {{ $.Release.Name }}-secret-settings }
data:
  {{- range $key, $value := . }}
  {{ quote $key }}: {{ b64enc $value | quote }}
  {{- end }}
{{- end }}
