# kubectl apply -f container/kubernetes.yaml
apiVersion: v1
kind: Secret
metadata:
  name: keyspan
stringData:
  KEYSPAN_ACCESS_KEY_ID: AKIDTEAM
  KEYSPAN_SECRET_ACCESS_KEY: change-me
  KEYSPAN_PKCS11_SECRET: change-me-too
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: keyspan
data:
  seed.yaml: |
    tokens:
      - { label: signer, pin: '1234' }
---
apiVersion: v1
kind: Service
metadata:
  name: keyspan
spec:
  selector: { app: keyspan }
  ports:
    - { name: aws, port: 4599 }
    - { name: pkcs11, port: 4597 }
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
          args: [--name, keyspan, --pkcs11-port, '4597']
          envFrom:
            - secretRef: { name: keyspan }
          ports:
            - { name: aws, containerPort: 4599 }
            - { name: pkcs11, containerPort: 4597 }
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
            - { name: seed, mountPath: /seed.yaml, subPath: seed.yaml }
      volumes:
        - name: tmp
          emptyDir: {}
        - name: seed
          configMap: { name: keyspan }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 1Gi }
---
# an application without Node.js, built from container/signer
apiVersion: batch/v1
kind: Job
metadata:
  name: signer
spec:
  template:
    spec:
      restartPolicy: OnFailure
      securityContext:
        runAsNonRoot: true
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: signer
          image: keyspan-signer
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          env:
            - { name: KEYSPAN_URL, value: 'http://keyspan:4599' }
            - { name: KEYSPAN_PKCS11_ADDRESS, value: 'keyspan:4597' }
            - { name: PIN, value: '1234' }
            - name: KEYSPAN_PKCS11_SECRET
              valueFrom:
                secretKeyRef: { name: keyspan, key: KEYSPAN_PKCS11_SECRET }
