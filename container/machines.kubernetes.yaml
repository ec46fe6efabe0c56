# Three machines over etcd. docs/guides/several-machines.md has the commands that start them.
apiVersion: v1
kind: Secret
metadata:
  name: keyspan
stringData:
  KEYSPAN_ACCESS_KEY_ID: AKIDTEAM
  KEYSPAN_SECRET_ACCESS_KEY: change-me
---
# for clients; it sends requests only to machines whose /ping succeeds
apiVersion: v1
kind: Service
metadata:
  name: keyspan
spec:
  selector: { app: keyspan }
  ports:
    - { name: aws, port: 4599 }
---
# gives each machine a name, which it needs before it is ready
apiVersion: v1
kind: Service
metadata:
  name: keyspan-machines
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: keyspan }
  ports:
    - { name: machines, port: 4600 }
    - { name: etcd, port: 2379 }
    - { name: etcd-peers, port: 2380 }
---
# this etcd has no authentication, so only the machines may reach it
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: keyspan
spec:
  podSelector:
    matchLabels: { app: keyspan }
  ingress:
    - from:
        - podSelector:
            matchLabels: { app: keyspan }
    - ports:
        - { port: 4599 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: keyspan
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: keyspan }
---
# needs a storage class that several nodes can mount, such as NFS
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: keyspan-shared
spec:
  accessModes: [ReadWriteMany]
  resources:
    requests: { storage: 1Gi }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: keyspan
spec:
  serviceName: keyspan-machines
  replicas: 3
  # etcd needs two members before any pod can be ready
  podManagementPolicy: Parallel
  # different versions refuse to run together, so there is no rolling update
  updateStrategy: { type: OnDelete }
  selector:
    matchLabels: { app: keyspan }
  template:
    metadata:
      labels: { app: keyspan }
    spec:
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      # the variables of a service named keyspan would look like Keyspan's own
      enableServiceLinks: false
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app: keyspan }
      containers:
        - name: keyspan
          image: keyspan
          imagePullPolicy: IfNotPresent
          command:
            - sh
            - -c
            - |
              case $POD in *-0) role=first ;; *) role=further ;; esac
              set -- keyspan-0.keyspan-machines keyspan-1.keyspan-machines keyspan-2.keyspan-machines
              exec /opt/keyspan/container/machine-entry "$role" "$POD" --name keyspan \
                --advertise "$POD.keyspan-machines" --store "etcd://$1,$2,$3"
          env: &pod-name
            - name: POD
              valueFrom:
                fieldRef: { fieldPath: metadata.name }
          envFrom:
            - secretRef: { name: keyspan }
          ports:
            - { name: aws, containerPort: 4599 }
            - { name: machines, containerPort: 4600 }
          # no liveness probe: a machine that is cut off recovers by itself
          readinessProbe:
            httpGet: { path: /ping, port: aws }
            periodSeconds: 1
          securityContext: &restricted
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          resources:
            requests: { cpu: 100m, memory: 512Mi }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: shared, mountPath: /shared }
            - { name: tmp, mountPath: /tmp }
        - name: etcd
          image: quay.io/coreos/etcd:v3.5.37
          command:
            - etcd
            - --name=$(POD)
            - --data-dir=/etcd/data
            - --listen-peer-urls=http://0.0.0.0:2380
            - --listen-client-urls=http://0.0.0.0:2379
            - --initial-advertise-peer-urls=http://$(POD).keyspan-machines:2380
            - --advertise-client-urls=http://$(POD).keyspan-machines:2379
            - "--initial-cluster=keyspan-0=http://keyspan-0.keyspan-machines:2380,\
              keyspan-1=http://keyspan-1.keyspan-machines:2380,\
              keyspan-2=http://keyspan-2.keyspan-machines:2380"
          env: *pod-name
          securityContext: *restricted
          resources:
            requests: { cpu: 100m, memory: 256Mi }
          volumeMounts:
            - { name: etcd, mountPath: /etcd }
      volumes:
        - name: tmp
          emptyDir: {}
        - name: shared
          persistentVolumeClaim: { claimName: keyspan-shared }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 1Gi }
    - metadata:
        name: etcd
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 4Gi }
