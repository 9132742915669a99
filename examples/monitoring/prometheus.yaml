# Scrapes the three peers of `shoal dev`. For a real cluster, list the API address of every peer.
global: {scrape_interval: 15s, evaluation_interval: 15s}
rule_files: [alerts.yaml]
scrape_configs:
  - job_name: shoal
    scheme: https
    authorization: {credentials_file: token}
    tls_config: {ca_file: ca.crt}
    static_configs:
      - targets: ['127.0.0.1:6443', '127.0.0.1:6444', '127.0.0.1:6445']
