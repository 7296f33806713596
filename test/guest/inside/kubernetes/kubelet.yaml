apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
clusterDomain: cluster.local
clusterDNS: [192.0.2.1]
tlsCertFile: tls.crt
tlsPrivateKeyFile: tls.key
# Nothing outside the guest can reach the kubelet.
authentication:
  anonymous: { enabled: true }
  webhook: { enabled: false }
authorization: { mode: AlwaysAllow }
# Measuring the use of the disk is expensive.
localStorageCapacityIsolation: false
