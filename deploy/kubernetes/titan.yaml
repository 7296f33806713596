# Generated from the Helm chart by `node apps/node/scripts/suite.mjs chart --update`.
# The pods wait for the Secrets titan-tls and titan-root; see docs/operate/kubernetes.md.
# For a new cluster, then run: kubectl exec --namespace titan titan-0 -- titan init
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  labels:
    app.kubernetes.io/instance: titan
    app.kubernetes.io/name: titan
  name: titan
  namespace: titan
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/component: node
      app.kubernetes.io/instance: titan
      app.kubernetes.io/name: titan
---
apiVersion: v1
automountServiceAccountToken: false
kind: ServiceAccount
metadata:
  labels:
    app.kubernetes.io/instance: titan
    app.kubernetes.io/name: titan
  name: titan
  namespace: titan
---
apiVersion: v1
data:
  peers: titan-0@titan-0.titan-peers.titan.svc.cluster.local:7420@titan-0.titan-peers.titan.svc.cluster.local:7421,titan-1@titan-1.titan-peers.titan.svc.cluster.local:7420@titan-1.titan-peers.titan.svc.cluster.local:7421,titan-2@titan-2.titan-peers.titan.svc.cluster.local:7420@titan-2.titan-peers.titan.svc.cluster.local:7421
  titan.json: |-
    {
      "autoJoin": true,
      "dataDir": "/data/titan",
      "grpcAddr": "0.0.0.0:7420",
      "httpAddr": "0.0.0.0:7480",
      "join": "titan.titan.svc.cluster.local:7420",
      "raftAddr": "0.0.0.0:7421",
      "rootTokenFile": "/etc/titan/access/token"
    }
kind: ConfigMap
metadata:
  labels:
    app.kubernetes.io/instance: titan
    app.kubernetes.io/name: titan
  name: titan
  namespace: titan
---
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/component: peers
    app.kubernetes.io/instance: titan
    app.kubernetes.io/name: titan
  name: titan-peers
  namespace: titan
spec:
  clusterIP: None
  ports:
  - appProtocol: tcp
    name: grpc
    port: 7420
    targetPort: grpc
  - appProtocol: tcp
    name: raft
    port: 7421
    targetPort: raft
  - appProtocol: tcp
    name: http
    port: 7480
    targetPort: http
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/component: node
    app.kubernetes.io/instance: titan
    app.kubernetes.io/name: titan
---
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/instance: titan
    app.kubernetes.io/name: titan
  name: titan
  namespace: titan
spec:
  ports:
  - appProtocol: tcp
    name: grpc
    port: 7420
    targetPort: grpc
  selector:
    app.kubernetes.io/component: node
    app.kubernetes.io/instance: titan
    app.kubernetes.io/name: titan
  type: ClusterIP
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  labels:
    app.kubernetes.io/instance: titan
    app.kubernetes.io/name: titan
  name: titan
  namespace: titan
spec:
  podManagementPolicy: Parallel
  replicas: 3
  selector:
    matchLabels:
      app.kubernetes.io/component: node
      app.kubernetes.io/instance: titan
      app.kubernetes.io/name: titan
  serviceName: titan-peers
  template:
    metadata:
      annotations:
        titan/settings: |-
          {
            "autoJoin": true,
            "dataDir": "/data/titan",
            "grpcAddr": "0.0.0.0:7420",
            "httpAddr": "0.0.0.0:7480",
            "join": "titan.titan.svc.cluster.local:7420",
            "raftAddr": "0.0.0.0:7421",
            "rootTokenFile": "/etc/titan/access/token"
          }
      labels:
        app.kubernetes.io/component: node
        app.kubernetes.io/instance: titan
        app.kubernetes.io/name: titan
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  app.kubernetes.io/component: node
                  app.kubernetes.io/instance: titan
                  app.kubernetes.io/name: titan
              topologyKey: kubernetes.io/hostname
            weight: 100
      automountServiceAccountToken: false
      containers:
      - args:
        - --config
        - /etc/titan/settings/titan.json
        env:
        - name: TITAN_NODE_ID
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: TITAN_ZONE
          valueFrom:
            fieldRef:
              fieldPath: metadata.labels['topology.kubernetes.io/zone']
        - name: TITAN_PEERS
          valueFrom:
            configMapKeyRef:
              key: peers
              name: titan
        - name: TITAN_ADVERTISE_GRPC_ADDR
          value: $(TITAN_NODE_ID).titan-peers.titan.svc.cluster.local:7420
        - name: TITAN_ADVERTISE_RAFT_ADDR
          value: $(TITAN_NODE_ID).titan-peers.titan.svc.cluster.local:7421
        - name: TITAN_ENDPOINTS
          value: $(TITAN_NODE_ID).titan-peers.titan.svc.cluster.local:7420
        - name: TITAN_TLS_CA_FILE
          value: /etc/titan/tls/ca.crt
        - name: TITAN_TLS_CERT_FILE
          value: /etc/titan/tls/tls.crt
        - name: TITAN_TLS_KEY_FILE
          value: /etc/titan/tls/tls.key
        - name: TITAN_TOKEN_FILE
          value: /etc/titan/access/token
        image: ghcr.io/titan-kv/titan:0.9.1
        imagePullPolicy: IfNotPresent
        livenessProbe:
          failureThreshold: 6
          httpGet:
            path: /livez
            port: http
          periodSeconds: 10
          timeoutSeconds: 10
        name: titan
        ports:
        - containerPort: 7420
          name: grpc
        - containerPort: 7421
          name: raft
        - containerPort: 7480
          name: http
        readinessProbe:
          failureThreshold: 5
          httpGet:
            path: /rolloutz
            port: http
          periodSeconds: 2
          timeoutSeconds: 5
        resources:
          limits:
            memory: 2Gi
          requests:
            cpu: 500m
            memory: 2Gi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        startupProbe:
          failureThreshold: 150
          httpGet:
            path: /livez
            port: http
          periodSeconds: 2
          timeoutSeconds: 5
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - mountPath: /data
          name: data
        - mountPath: /tmp
          name: tmp
        - mountPath: /etc/titan/settings
          name: settings
          readOnly: true
        - mountPath: /etc/titan/config
          name: config
          readOnly: true
        - mountPath: /etc/titan/access
          name: access
          readOnly: true
        - mountPath: /etc/titan/tls
          name: tls
          readOnly: true
      enableServiceLinks: false
      securityContext:
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 1000
        runAsNonRoot: true
        runAsUser: 1000
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: titan
      terminationGracePeriodSeconds: 60
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            app.kubernetes.io/component: node
            app.kubernetes.io/instance: titan
            app.kubernetes.io/name: titan
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      volumes:
      - emptyDir: {}
        name: tmp
      - downwardAPI:
          items:
          - fieldRef:
              fieldPath: metadata.annotations['titan/settings']
            path: titan.json
        name: settings
      - configMap:
          name: titan
        name: config
      - name: access
        secret:
          secretName: titan-root
      - name: tls
        secret:
          secretName: titan-tls
  volumeClaimTemplates:
  - apiVersion: v1
    kind: PersistentVolumeClaim
    metadata:
      name: data
    spec:
      accessModes:
      - ReadWriteOnce
      resources:
        requests:
          storage: 10Gi
