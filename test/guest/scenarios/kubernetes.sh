# shellcheck shell=bash
# Follows docs/operate/kubernetes.md.
source "$INSIDE/kubernetes/pods.sh"

install_chart() {
  kubectl label namespace titan pod-security.kubernetes.io/enforce=restricted
  pasted kubernetes 'helm install'
  kubectl wait job/titan-init --for=condition=Complete --timeout=1m
}

admits_only_with_token() {
  local endpoint=--endpoint=titan.titan.svc.cluster.local:7420
  fails_with 'requires TLS' titan "$endpoint" get greeting
  fails_with 'neither a token' titan "$endpoint" --tls-ca-file certs/ca.crt get greeting
}

rolling_upgrade() {
  local commands
  commands=$(block kubernetes 'helm upgrade')
  pod_ids >pods.before
  echo 'console: {enabled: true}' >>values.yaml
  under_writes "$commands"
  pod_ids >pods.after
  exits_with 1 grep --file=pods.before pods.after
}

scale_to() {
  under_writes "helm upgrade titan deploy/helm/titan --values values.yaml --set replicas=$1 \
    --wait --timeout 10m"
  has_members "$1"
}

replace_volume() {
  local commands
  commands=$(block kubernetes 'delete pvc')
  under_writes "$commands; helm test titan"
  has_members 3
}

scale_without_helm() {
  local commands
  commands=$(block kubernetes 'titan scale-down')
  kubectl scale statefulset titan --replicas=4
  kubectl rollout status statefulset titan --timeout=10m
  has_members 4
  under_writes "$commands && kubectl wait --for=delete pod/titan-3 --timeout=5m"
  has_members 3
}

lose_all_volumes() {
  kubectl delete pvc data-titan-{0,1,2} --wait=false
  kubectl delete pod titan-{0,1,2}
  eventually fails_with 'this node is empty' kubectl exec titan-0 -- titan get greeting
  kubectl wait pod/titan-{0,1,2} --for=jsonpath='{.status.containerStatuses[0].started}'=true --timeout=5m
  sleep 15
  fails_with 'this node is empty' kubectl exec titan-0 -- titan get greeting
  kubectl exec titan-0 -- titan init
  kubectl rollout status statefulset titan --timeout=5m
}

create_storage_secret() {
  AWS_ACCESS_KEY_ID=example AWS_SECRET_ACCESS_KEY=example pasted kubernetes 'backup-storage'
}

require "Kubernetes starts" start_kubernetes
# Helm prints nothing while it waits.
kubectl get pods --namespace=titan --watch &
require "creating the certificate and the token" pasted kubernetes 'titan certs'
check "a first install of three pods" install_chart
require "the three pods are one cluster" has_members 3
check "a client needs TLS and a token" admits_only_with_token
export TITAN_TLS_CA_FILE=certs/ca.crt TITAN_TOKEN_FILE=root.token
check "a rolling upgrade under writes" rolling_upgrade
check "scaling up under writes" scale_to 4
check "scaling down under writes" scale_to 3
check "replacing a volume under writes" replace_volume
check "a drained pod joins again, and is drained without Helm" scale_without_helm
check "pods that have all lost their volumes wait for titan init" lose_all_volumes
check "creating the secret for object storage" create_storage_secret
finish
