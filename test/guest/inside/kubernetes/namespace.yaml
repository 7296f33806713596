apiVersion: v1
kind: Namespace
metadata:
  name: titan
  labels:
    pod-security.kubernetes.io/enforce: restricted
