# Restores the newest state in the backup destination into a new volume for syncsh-0. Follow the steps in contrib/README.md.
# A copy beside the original needs its own key in the Secret syncsh-key.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-syncsh-0
  labels: {app.kubernetes.io/name: syncsh}
spec: # as in syncsh.yaml
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 10Gi}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: syncsh-restore
spec:
  backoffLimit: 0
  template:
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: restore
          image: syncsh:latest
          imagePullPolicy: IfNotPresent
          # For an earlier state, add --at and a time. --users keeps the applications' logins.
          args: [restore, $(SYNCSH_BACKUP_TO), --name, syncsh-0, --users]
          envFrom:
            - secretRef: {name: syncsh-backup}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
      volumes:
        - name: data
          persistentVolumeClaim: {claimName: data-syncsh-0}
