# Scrapes one cluster. List the --http-addr of each node as a target.
global:
  scrape_interval: 15s
  evaluation_interval: 15s
rule_files: [alerts.yml]
scrape_configs:
  - job_name: titan
    # For nodes with TLS. Add cert_file and key_file if they require client certificates.
    # scheme: https
    # tls_config: { ca_file: ca.crt }
    static_configs:
      - targets: ["node-1:7480", "node-2:7480", "node-3:7480"]
