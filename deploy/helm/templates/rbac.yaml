{{- if and (eq .Values.discovery "kubernetes") .Values.rbac.create -}}
{{- $name := include "changeagent.name" . -}}
{{- if not .Values.serviceAccountName -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  {{ include "changeagent.labels" (list . "server" (dict "app" $name)) }}
---
{{ end -}}
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  {{ include "changeagent.labels" (list . "server" (dict "app" $name)) }}
rules:
  - apiGroups: [""]
    resources: [pods]
    verbs: [list]
  # Each server annotates its own pod with its node id and cluster id.
  - apiGroups: [""]
    resources: [pods]
    verbs: [patch]
    resourceNames:
      {{- range until 9 }}
      - {{ $name }}-{{ . }}
      {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  {{ include "changeagent.labels" (list . "server" (dict "app" $name)) }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ .Values.serviceAccountName | default $name }}, namespace: {{ quote .Release.Namespace }}}
{{- end }}
