# shellcheck shell=bash
# Installs the last release's chart without protection, and upgrades it.
source "$INSIDE/kubernetes/pods.sh"

install_release() {
  echo 'image: {repository: registry.example.com/titan}' >values.yaml
  echo 'insecure: true' >>values.yaml
  helm install titan "$RELEASE/deploy/helm/titan" --namespace titan --create-namespace \
    --values values.yaml --wait
  kubectl config set-context --current --namespace titan
  kubectl exec titan-0 -- titan put greeting hello
}

upgrade() {
  local commands
  commands=$(block kubernetes 'helm upgrade')
  pod_ids >pods.before
  under_writes "$commands"
  pod_ids >pods.after
  exits_with 1 grep --file=pods.before pods.after
  prints '' kubectl get job titan-init --ignore-not-found
  prints hello kubectl exec titan-0 -- titan get greeting
  has_members 3
}

require "Kubernetes starts" start_kubernetes
kubectl get pods --namespace=titan --watch &
require "the last release installs" install_release
check "it upgrades under writes" upgrade
finish
