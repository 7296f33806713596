---
apiVersion: v1
kind: PersistentVolume
metadata:
  name: volume-NUMBER
spec:
  local: { path: /srv/volume-NUMBER }
  accessModes: [ReadWriteOnce]
  capacity: { storage: 10Gi }
  nodeAffinity:
    required:
      nodeSelectorTerms:
        - matchExpressions: [{ key: kubernetes.io/hostname, operator: In, values: [guest] }]
