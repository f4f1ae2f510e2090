{{- if .Values.checkpointer.enabled -}}
{{- $servers := include "changeagent.name" . -}}
{{- $name := printf "%s-checkpointer" $servers -}}
{{- $checkpointer := .Values.checkpointer -}}
{{- if not (regexMatch "^https?://" $checkpointer.store) -}}
{{- fail "set checkpointer.store to the http(s) URL of a bucket" -}}
{{- end -}}
{{- if and $checkpointer.s3.secret (not $checkpointer.s3.region) -}}
{{- fail "checkpointer.s3.secret needs checkpointer.s3.region" -}}
{{- end -}}
# A StatefulSet, because a checkpointer finds the files that it must delete by its name and its work directory.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  {{ include "changeagent.labels" (list . "checkpointer" (dict "app" $name)) }}
spec:
  serviceName: {{ $name }}
  replicas: {{ $checkpointer.replicas }}
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: {{ $name }}}
  template:
    metadata:
      {{- include "changeagent.podMetadata" (list . "checkpointer" $name $checkpointer) | nindent 6 }}
    spec:
      {{- include "changeagent.podSettings" (list . $checkpointer) | nindent 6 }}
      {{- include "changeagent.spread" (list $name (dict "nodes" "ScheduleAnyway" "zones" "ScheduleAnyway") $checkpointer.affinity) | nindent 6 }}
      {{- with $checkpointer.serviceAccountName }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      automountServiceAccountToken: false
      containers:
        - name: checkpointer
          {{- include "changeagent.containerSettings" (list . $checkpointer) | nindent 10 }}
          command: [changeagent-checkpointer]
          args:
            - --endpoints=srv://{{ $servers }}
            - --credentials=/etc/changeagent/checkpointer.cred
            - --name=checkpointer-$(POD_INDEX)
            - --work=/var/lib/changeagent
            - --every-s={{ int $checkpointer.everySeconds }}
            - {{ printf "--store=%s" $checkpointer.store | quote }}
            {{- range $checkpointer.scopes }}
            - {{ printf "--scope=%s" . | quote }}
            {{- end }}
            {{- with $checkpointer.url }}
            - {{ printf "--url=%s" . | quote }}
            {{- end }}
            {{- with $checkpointer.s3.region }}
            - --s3-region={{ . }}
            {{- end }}
            {{- include "changeagent.extraArgs" $checkpointer }}
          env:
            - name: POD_INDEX
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}
            - {name: TMPDIR, value: /var/lib/changeagent} # the root file system is read-only
            {{- if $checkpointer.caConfigMap }}
            - {name: SSL_CERT_FILE, value: /etc/store/ca.crt}
            {{- end }}
          {{- with $checkpointer.s3.secret }}
          envFrom:
            - secretRef: {name: {{ . }}}
          {{- end }}
          volumeMounts:
            - {name: work, mountPath: /var/lib/changeagent}
            - {name: credentials, mountPath: /etc/changeagent, readOnly: true}
            {{- if $checkpointer.caConfigMap }}
            - {name: ca, mountPath: /etc/store, readOnly: true}
            {{- end }}
      volumes:
        - name: credentials
          secret: {secretName: {{ $name }}, defaultMode: 0440}
        {{- with $checkpointer.caConfigMap }}
        - name: ca
          configMap: {name: {{ . }}}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: work
      spec:
        {{- include "changeagent.claim" $checkpointer.storage | nindent 8 }}
{{- end }}
