apiVersion: 1
providers:
  - name: Titan
    folder: Titan
    type: file
    options: { path: /etc/grafana/titan }
