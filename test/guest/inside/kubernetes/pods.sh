# shellcheck shell=bash
# What the scenarios with Kubernetes share.
source "$INSIDE/kubernetes/start.sh"

diagnose() {
  kubectl get pods,pvc,events --namespace=titan --output=wide
  tail --lines=40 /var/log/pods/*/*/*.log
  journalctl --unit='cluster-*' --unit=containerd --lines=40
}

under_writes() {
  node "$INSIDE/writer.mjs" titan.titan.svc.cluster.local:7420 bash -exo pipefail -c "$1"
}

pod_ids() {
  kubectl get pods titan-{0,1,2} --no-headers --output=custom-columns=:metadata.uid
}

has_members() {
  kubectl exec titan-0 -- titan members | tee members
  prints "$1" grep --count 'titan-[0-9].*:7420' members
}

# The default requests exceed the guest.
sed --in-place deploy/helm/titan/values.yaml "$RELEASE/deploy/helm/titan/values.yaml" \
  --expression='s/"cpu": "500m", "memory": "2Gi"/"cpu": "100m", "memory": "512Mi"/'
