# kubectl apply -f container/kubernetes.yaml
apiVersion: v1
kind: Secret
metadata:
  name: keyspan
stringData:
  KEYSPAN_ACCESS_KEY_ID: AKIDTEAM
  KEYSPAN_SECRET_ACCESS_KEY: change-me
---
apiVersion: v1
kind: Service
metadata:
  name: keyspan
spec:
  selector: { app: keyspan }
  ports:
    - { name: aws, port: 4599 }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: keyspan
spec:
  serviceName: keyspan
  # only one daemon can use a home at a time
  replicas: 1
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
      containers:
        - name: keyspan
          image: keyspan
          imagePullPolicy: IfNotPresent
          args: [--name, keyspan]
          envFrom:
            - secretRef: { name: keyspan }
          ports:
            - { name: aws, containerPort: 4599 }
          startupProbe:
            httpGet: { path: /ping, port: aws }
            periodSeconds: 1
            failureThreshold: 60
          readinessProbe:
            httpGet: { path: /ping, port: aws }
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          resources:
            requests: { cpu: 100m, memory: 512Mi }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - name: tmp
          emptyDir: {}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 1Gi }
