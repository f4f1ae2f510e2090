{{/* Certificates are named after the pods, NAME-0 to NAME-8, and their names have at most 32 characters. */}}
{{- define "changeagent.name" -}}
{{- $name := .Values.name | default .Release.Name -}}
{{- if not (regexMatch "^[a-z]([-a-z0-9]{0,28}[a-z0-9])?$" $name) -}}
{{- fail (printf "%q cannot be the name of the servers: set `name` to at most 30 of a-z, 0-9 and -, beginning with a letter" $name) -}}
{{- end -}}
{{- $name -}}
{{- end }}

{{/* The pods that bootstrap the cluster. The list is the same from three replicas on, so scaling restarts no pod. */}}
{{- define "changeagent.initialMembers" -}}
{{- $names := list -}}
{{- range until (int (max 1 (min 3 .Values.replicas))) -}}
{{- $names = append $names (printf "%s-%d" (include "changeagent.name" $) .) -}}
{{- end -}}
{{- join "," $names -}}
{{- end }}

{{/*
The usual labels of Helm charts, as JSON. Takes a list: the root context, and the name of the component.
Selectors cannot change after the installation, so they use only the label `app`.
*/}}
{{- define "changeagent.standardLabels" -}}
{{- $root := first . -}}
{{- toJson (dict "app.kubernetes.io/name" $root.Chart.Name "app.kubernetes.io/instance" $root.Release.Name "app.kubernetes.io/component" (index . 1)) -}}
{{- end }}

{{/*
The labels of an object. Takes the same list, followed by a dict of labels that take precedence.
Helm adds app.kubernetes.io/managed-by by itself.
*/}}
{{- define "changeagent.labels" -}}
{{- $chart := (first .).Chart -}}
{{- $version := printf "%s-%s" $chart.Name $chart.Version | replace "+" "_" -}}
labels:
  {{- toYaml (merge (dict) (index . 2) (include "changeagent.standardLabels" . | fromJson) (dict "helm.sh/chart" $version)) | nindent 4 }}
{{- end }}

{{/*
The metadata of a pod. Takes the same list, followed by the label `app` and the values of the component.
It does not have the version of the chart, because a change of a label restarts the pods.
*/}}
{{- define "changeagent.podMetadata" -}}
{{- $component := index . 3 -}}
labels:
  {{- toYaml (merge (dict "app" (index . 2)) ($component.podLabels | default dict) (include "changeagent.standardLabels" . | fromJson)) | nindent 2 }}
{{- with $component.podAnnotations }}
annotations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* What all pods have in common. Takes a list: the root context, and the values of the component. */}}
{{- define "changeagent.podSettings" -}}
{{- $values := (first .).Values -}}
enableServiceLinks: false # the command line would read the variables CHANGEAGENT_* that this adds
securityContext:
  {{- toYaml $values.podSecurityContext | nindent 2 }}
{{- with $values.imagePullSecrets }}
imagePullSecrets:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- range $key, $value := pick (index . 1) "nodeSelector" "tolerations" "priorityClassName" }}
{{- if $value }}
{{ toYaml (dict $key $value) }}
{{- end }}
{{- end }}
{{- end }}

{{/* What all containers have in common. Takes the same list. */}}
{{- define "changeagent.containerSettings" -}}
{{- $values := (first .).Values -}}
{{- $tag := ternary (printf ":%s" (first .).Chart.Version) "" (empty $values.imagePullPolicy) -}}
image: {{ $values.image | default (print "changeagent" $tag) | toYaml }}
{{- with $values.imagePullPolicy }}
imagePullPolicy: {{ . }}
{{- end }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
resources:
  {{- toYaml (index . 1).resources | nindent 2 }}
{{- end }}

{{/*
Takes a list: the label `app`, the values `nodes` and `zones`, and the component's `affinity`.
The scheduler ignores both preferred constraints on nodes without a zone label, so there is an anti-affinity as well.
*/}}
{{- define "changeagent.spread" -}}
{{- $spread := index . 1 -}}
{{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (dict "app" (first .))) -}}
{{- $apart := dict "preferredDuringSchedulingIgnoredDuringExecution" (list (dict "weight" 100 "podAffinityTerm" $term)) -}}
affinity:
  {{- toYaml (merge (deepCopy (index . 2 | default dict)) (dict "podAntiAffinity" $apart)) | nindent 2 }}
topologySpreadConstraints:
{{- range $key, $rule := dict "kubernetes.io/hostname" $spread.nodes "topology.kubernetes.io/zone" $spread.zones }}
  - topologyKey: {{ $key }}
    maxSkew: 1
    whenUnsatisfiable: {{ $rule }}
    labelSelector:
      matchLabels: {app: {{ first $ }}}
{{- end }}
{{- end }}

{{/* The spec of a PersistentVolumeClaim. Takes the values `size` and `className`. */}}
{{- define "changeagent.claim" -}}
accessModes: [ReadWriteOnce]
{{- with .className }}
storageClassName: {{ quote . }}
{{- end }}
resources:
  requests: {storage: {{ .size }}}
{{- end }}

{{/*
Fails if a restart of the servers could cost the majority. Takes a list: the root context, and the checksum of the new pod.

The controller replaces the pods from the highest number down. With podManagementPolicy Parallel, it waits only for
pods with a higher number, and it ignores the disruption budget. So only the last pod may be down, or all of them.
*/}}
{{- define "changeagent.checkUpgrade" -}}
{{- $root := first . -}}
{{- $name := include "changeagent.name" $root -}}
{{- $installed := lookup "apps/v1" "StatefulSet" $root.Release.Namespace $name -}}
{{- $isForced := eq (int $root.Values.forceRevision) $root.Release.Revision -}}
{{- if and $installed (not $isForced) (ne (dig "metadata" "annotations" "changeagent/pod-checksum" "" $installed) (index . 1)) -}}
  {{- $count := int (min $installed.spec.replicas $root.Values.replicas) -}}
  {{- $down := list -}}
  {{- range until $count -}}
    {{- $podName := printf "%s-%d" $name . -}}
    {{- $pod := lookup "v1" "Pod" $root.Release.Namespace $podName -}}
    {{- $isReady := false -}}
    {{- range dig "status" "conditions" list $pod -}}
      {{- $isReady = or $isReady (and (eq .type "Ready") (eq .status "True")) -}}
    {{- end -}}
    {{- if or (not $isReady) (dig "metadata" "deletionTimestamp" "" $pod) -}}
      {{- $down = append $down $podName -}}
    {{- end -}}
  {{- end -}}
  {{- if and (without $down (printf "%s-%d" $name (sub $count 1))) (lt (len $down) $count) -}}
    {{- fail (printf "this upgrade restarts the servers, and the cluster could lose its majority because these pods are not ready: %s. Repair them first, or add --set forceRevision=%d to upgrade anyway" (join ", " $down) $root.Release.Revision) -}}
  {{- end -}}
{{- end -}}
{{- end }}

{{- define "changeagent.extraArgs" -}}
{{- range .extraArgs }}
            - {{ quote . }}
{{- end }}
{{- end }}
