global:
  scrape_interval: 5s
  evaluation_interval: 15s
rule_files: [alerts.yml]
scrape_configs:
  - job_name: titan
    scheme: https
    tls_config: { ca_file: /secrets/ca.crt }
    static_configs:
      - targets: ["node1:7480", "node2:7480", "node3:7480"]
