# A web server whose files are the keys under site/. It needs this Secret:
#
#   changeagent authority sign ca client web --read-keys site/ --read-keys .release/site/ --limit consumers=2000
#   kubectl create secret generic web --from-file=ca/web.cred
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
spec:
  replicas: 2
  selector:
    matchLabels: {app: web}
  template:
    metadata:
      labels: {app: web}
    spec:
      enableServiceLinks: false
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        seccompProfile: {type: RuntimeDefault}
      initContainers:
        # Fetches the files, so that the application never starts without them.
        - name: first-sync
          image: changeagent:1.5.0
          command: [changeagent, sync, site/, /srv/site, --once]
          env: &environment
            - {name: CHANGEAGENT_ENDPOINTS, value: "srv://changeagent"}
            - {name: CHANGEAGENT_CREDENTIALS, value: /etc/changeagent/web.cred}
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
          securityContext: &restricted
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts: &mounts
            - {name: files, mountPath: /srv}
            - {name: credentials, mountPath: /etc/changeagent, readOnly: true}
      containers:
        # Keeps them current, and reports its version to `changeagent rollout` for as long as the pod exists.
        # With --health, it takes part in staged releases. The image has no shell, so that is a URL; so can --reload be.
        # As an init container it would be stopped last, and would report a pod that drains as unhealthy.
        # A pod that stops leaves the list of machines immediately. One that is cut off stays until --expire, which must
        # be more than twice the six minutes that the alert ChangeagentMachinesSilent needs.
        - name: sync
          image: changeagent:1.5.0
          command: [changeagent, sync, site/, /srv/site, --consumer=web.$(POD_NAME), --expire=15m,
                    "--health=http://127.0.0.1:8080/index.html"]
          env: *environment
          securityContext: *restricted
          volumeMounts: *mounts
          resources:
            requests: {cpu: 10m, memory: 32Mi}
        - name: web
          image: python:3-alpine
          command: [python3, -m, http.server, "8080", --directory, /srv/site]
          ports:
            - {name: http, containerPort: 8080}
          readinessProbe:
            httpGet: {path: /index.html, port: http}
          securityContext: *restricted
          volumeMounts:
            # /srv/site is a symbolic link that sync replaces, so mount its parent, and resolve it for each request.
            - {name: files, mountPath: /srv, readOnly: true}
      volumes:
        - {name: files, emptyDir: {}}
        - name: credentials
          secret: {secretName: web, defaultMode: 0440}
