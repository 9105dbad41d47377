{{- $name := .Release.Name }}
{{- $labels := dict "app.kubernetes.io/name" "tidelog" "app.kubernetes.io/instance" $name }}
# The first address of clients inside Kubernetes. The brokers then tell them their own.
apiVersion: v1
kind: Service
metadata: { name: {{ $name }}, labels: {{ toJson $labels }} }
spec:
  selector: {{ toJson $labels }}
  ports: [{ name: kafka, port: 9092 }, { name: http, port: 9644 }{{ range $protocol := list "amqp" "sqs" "redis" }}{{ with regexFind "[0-9]+$" (toString (get ($.Values.settings | default dict) $protocol)) }}, { name: {{ $protocol }}, port: {{ . }} }{{ end }}{{ end }}]
---
# The names of the single brokers.
apiVersion: v1
kind: Service
metadata: { name: {{ $name }}-brokers, labels: {{ toJson $labels }} }
spec:
  clusterIP: None
  # The brokers find each other before they are ready, and while they are terminating.
  publishNotReadyAddresses: true
  selector: {{ toJson $labels }}
  ports: [{ name: kafka, port: 9092 }, { name: cluster, port: 9093 }, { name: metrics, port: 9644 }]
{{- with .Values.external }}
{{- if .type }}
{{- if and (eq .type "NodePort") (gt (int $.Values.replicas) 10) }}
{{- fail "node ports are for 10 brokers at most: with more, set external.type to LoadBalancer" }}
{{- end }}
{{- range $pod := until (include "tidelog.externalServices" $ | int) }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-{{ $pod }}
  labels: {{ toJson $labels }}
  {{- $annotations := deepCopy ($.Values.external.annotations | default dict) }}
  {{- with $.Values.external.domain }}
  {{- $_ := set $annotations "external-dns.alpha.kubernetes.io/hostname" (printf "%s-%d.%s" $name $pod .) }}
  {{- end }}
  {{- with $annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  type: {{ $.Values.external.type }}
  # A broker may lead partitions before it is ready, and while it is terminating.
  publishNotReadyAddresses: true
  selector: { statefulset.kubernetes.io/pod-name: {{ $name }}-{{ $pod }} }
  ports:
    - name: external
      port: 9094
      {{- if eq $.Values.external.type "NodePort" }}
      nodePort: {{ add $.Values.external.firstNodePort $pod }}
      {{- end }}
{{- end }}
{{- end }}
{{- end }}
