{{- /* With --reuse-values, a release from a chart without the relay has none of these values, and no defaults. */ -}}
{{- $outbox := .Values.outbox | default dict -}}
{{- if $outbox.enabled -}}
{{- $servers := include "changeagent.name" . -}}
{{- $name := printf "%s-outbox" $servers -}}
{{- $postgres := required "set outbox.postgres to the connection string of the database" $outbox.postgres -}}
{{- if regexMatch `password\s*=|://[^/@]*:[^/@]+@` (print $postgres " " (join " " $outbox.extraArgs)) -}}
{{- fail "outbox.postgres or outbox.extraArgs contains a password, which the pod's arguments would show; put it into a Secret, and set outbox.passwordSecret" -}}
{{- end -}}
{{- if and $outbox.caConfigMap $outbox.caSecret -}}
{{- fail "set only one of outbox.caConfigMap and outbox.caSecret" -}}
{{- end -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  {{ include "changeagent.labels" (list . "outbox" (dict "app" $name)) }}
spec:
  replicas: {{ $outbox.replicas }}
  selector:
    matchLabels: {app: {{ $name }}}
  template:
    metadata:
      {{- include "changeagent.podMetadata" (list . "outbox" $name $outbox) | nindent 6 }}
    spec:
      {{- include "changeagent.podSettings" (list . $outbox) | nindent 6 }}
      {{- include "changeagent.spread" (list $name (dict "nodes" "ScheduleAnyway" "zones" "ScheduleAnyway") $outbox.affinity) | nindent 6 }}
      automountServiceAccountToken: false
      containers:
        - name: outbox
          {{- include "changeagent.containerSettings" (list . $outbox) | nindent 10 }}
          command: [changeagent-outbox]
          args:
            - --endpoints=srv://{{ $servers }}
            - --credentials=/etc/changeagent/outbox.cred
            - {{ printf "--postgres=%s" $postgres | quote }}
            {{- include "changeagent.extraArgs" $outbox }}
          env:
            - {name: TMPDIR, value: /var/tmp} # for comparisons; the root file system is read-only
            {{- with $outbox.passwordSecret }}
            - name: PGPASSWORD
              valueFrom:
                secretKeyRef: {name: {{ quote . }}, key: {{ $outbox.passwordKey | default "password" | quote }}}
            {{- end }}
            {{- if or $outbox.caConfigMap $outbox.caSecret }}
            - {name: PGSSLROOTCERT, value: /etc/postgres/ca.crt}
            - {name: PGSSLMODE, value: verify-full}
            {{- end }}
          volumeMounts:
            - {name: tmp, mountPath: /var/tmp}
            - {name: credentials, mountPath: /etc/changeagent, readOnly: true}
            {{- if or $outbox.caConfigMap $outbox.caSecret }}
            - {name: ca, mountPath: /etc/postgres, readOnly: true}
            {{- end }}
      volumes:
        - {name: tmp, emptyDir: {}}
        - name: credentials
          secret: {secretName: {{ $name }}, defaultMode: 0440}
        {{- with $outbox.caConfigMap }}
        - name: ca
          configMap: {name: {{ quote . }}}
        {{- end }}
        {{- with $outbox.caSecret }}
        - name: ca # the Secret may also have the private key of the CA
          secret: {secretName: {{ quote . }}, items: [{key: ca.crt, path: ca.crt}]}
        {{- end }}
{{- end }}
