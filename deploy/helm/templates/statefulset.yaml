{{- define "changeagent.serverPod" -}}
{{- $name := include "changeagent.name" . -}}
{{- $asksApi := eq .Values.discovery "kubernetes" -}}
{{- $restore := .Values.restore }}
    metadata:
      {{- include "changeagent.podMetadata" (list . "server" $name .Values) | nindent 6 }}
    spec:
      {{- include "changeagent.podSettings" (list . .Values) | nindent 6 }}
      {{- include "changeagent.spread" (list $name .Values.spread .Values.affinity) | nindent 6 }}
      {{- if .Values.serviceAccountName }}
      serviceAccountName: {{ .Values.serviceAccountName }}
      {{- else if and $asksApi .Values.rbac.create }}
      serviceAccountName: {{ $name }}
      {{- end }}
      automountServiceAccountToken: {{ $asksApi }}
      terminationGracePeriodSeconds: 30
      {{- if $restore.claim }}
      initContainers:
        - name: restore
          {{- include "changeagent.containerSettings" (list . .Values) | nindent 10 }}
          args:
            - --data=/var/lib/changeagent
            - --credentials=/etc/changeagent/{{ $name }}-0.cred
            - {{ ternary "--kubernetes=app" "--srv" $asksApi }}={{ $name }}
            - --expect={{ include "changeagent.initialMembers" . }}
            - {{ printf "--restore-only=/volume/%s" $restore.backup | quote }}
            - --unless-restored
          volumeMounts:
            - {name: data, mountPath: /var/lib/changeagent}
            - {name: credentials, mountPath: /etc/changeagent, readOnly: true}
            - {name: backup, mountPath: /volume, readOnly: true} # the same path as in run-once
      {{- end }}
      containers:
        - name: changeagent
          {{- include "changeagent.containerSettings" (list . .Values) | nindent 10 }}
          args:
            - --data=/var/lib/changeagent
            - --credentials=/etc/changeagent/$(POD_NAME).cred
            - --address=$(POD_IP)
            - --rejoin=yes
            {{- if $asksApi }}
            - --kubernetes=app={{ $name }}
            {{- else }}
            - --srv={{ $name }}
            {{- end }}
            - --expect={{ include "changeagent.initialMembers" . }}
            {{- include "changeagent.extraArgs" .Values }}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: POD_IP
              valueFrom:
                fieldRef: {fieldPath: status.podIP}
          ports:
            - {name: changeagent, containerPort: 7603}
            - {name: stream, containerPort: 7604}
            - {name: servers, containerPort: 7602}
          # The recovery of a large log can take long.
          startupProbe:
            exec:
              command: [changeagent, status, --timeout=4000]
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 1800
          # This succeeds without a leader, because a restart does not bring back a majority.
          livenessProbe:
            exec:
              command: [changeagent, status, --timeout=4000]
            periodSeconds: 20
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            exec:
              command: [changeagent, node, ready, --timeout=4000]
            periodSeconds: 5
            timeoutSeconds: 5
          volumeMounts:
            - {name: data, mountPath: /var/lib/changeagent}
            - {name: credentials, mountPath: /etc/changeagent, readOnly: true}
      volumes:
        - name: credentials
          secret: {secretName: {{ $name }}, defaultMode: 0440}
        {{- if $restore.claim }}
        - name: backup
          persistentVolumeClaim: {claimName: {{ $restore.claim }}, readOnly: true}
        {{- end }}
{{- end -}}

{{- $name := include "changeagent.name" . -}}
{{- $restore := .Values.restore -}}
{{- if and (or $restore.claim $restore.backup) (not (and $restore.claim $restore.backup (eq (int .Values.replicas) 1))) -}}
{{- fail "a restore needs restore.claim, restore.backup and replicas=1; add the other servers afterwards" -}}
{{- end -}}
{{- $pod := include "changeagent.serverPod" . -}}
{{- $checksum := $pod | fromYaml | toJson | sha256sum -}}
{{- include "changeagent.checkUpgrade" (list . $checksum) -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  {{ include "changeagent.labels" (list . "server" (dict "app" $name)) }}
  annotations:
    changeagent/pod-checksum: {{ quote $checksum }}
spec:
  serviceName: {{ $name }}
  replicas: {{ .Values.replicas }}
  podManagementPolicy: Parallel
  minReadySeconds: 5 # lets clients reconnect to a restarted server before the next one stops
  selector:
    matchLabels: {app: {{ $name }}}
  template:
    {{- $pod }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        {{- include "changeagent.claim" .Values.storage | nindent 8 }}
