# The manifest of release 1.5.0. The rendered chart must apply over it.
---
# Source: changeagent/templates/disruption-budget.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: changeagent
  labels:
    app: changeagent
    app.kubernetes.io/component: server
    app.kubernetes.io/instance: changeagent
    app.kubernetes.io/name: changeagent
    helm.sh/chart: changeagent-1.5.0
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: changeagent}

---
# Source: changeagent/templates/service.yaml
apiVersion: v1
kind: Service
metadata:
  name: changeagent
  labels:
    app: changeagent
    app.kubernetes.io/component: server
    app.kubernetes.io/instance: changeagent
    app.kubernetes.io/name: changeagent
    helm.sh/chart: changeagent-1.5.0
spec:
  clusterIP: None
  publishNotReadyAddresses: true # the servers must find each other before any of them is ready
  selector: {app: changeagent}
  ports:
    - {name: changeagent, port: 7603}
    - {name: stream, port: 7604}
    - {name: servers, port: 7602}

---
# Source: changeagent/templates/statefulset.yaml
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: changeagent
  labels:
    app: changeagent
    app.kubernetes.io/component: server
    app.kubernetes.io/instance: changeagent
    app.kubernetes.io/name: changeagent
    helm.sh/chart: changeagent-1.5.0
  annotations:
    changeagent/pod-checksum: "f6994e796d4efd576924736d72c60dcc4e28f24cf6fc4a6cbfe1c8775e7fa2b7"
spec:
  serviceName: changeagent
  replicas: 3
  podManagementPolicy: Parallel
  minReadySeconds: 5 # lets clients reconnect to a restarted server before the next one stops
  selector:
    matchLabels: {app: changeagent}
  template:
    metadata:
      labels:
        app: changeagent
        app.kubernetes.io/component: server
        app.kubernetes.io/instance: changeagent
        app.kubernetes.io/name: changeagent
    spec:
      enableServiceLinks: false # the command line would read the variables CHANGEAGENT_* that this adds
      securityContext:
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 1000
        runAsNonRoot: true
        runAsUser: 1000
        seccompProfile:
          type: RuntimeDefault
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  app: changeagent
              topologyKey: kubernetes.io/hostname
            weight: 100
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: changeagent}
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: changeagent}
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 30
      containers:
        - name: changeagent
          image: changeagent:1.5.0
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          resources:
            requests:
              cpu: 250m
              memory: 512Mi
          args:
            - --data=/var/lib/changeagent
            - --credentials=/etc/changeagent/$(POD_NAME).cred
            - --address=$(POD_IP)
            - --rejoin=yes
            - --srv=changeagent
            - --expect=changeagent-0,changeagent-1,changeagent-2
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
          secret: {secretName: changeagent, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
# checksum: 96e293f2ee694203
