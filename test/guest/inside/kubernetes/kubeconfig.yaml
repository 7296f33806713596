apiVersion: v1
kind: Config
current-context: guest
contexts:
  - name: guest
    context: { cluster: guest, user: admin }
clusters:
  - name: guest
    cluster: { server: "https://192.0.2.1:6443", certificate-authority: tls.crt }
users:
  - name: admin
    user: { token: guest }
