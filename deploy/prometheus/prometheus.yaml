# Scrapes the brokers of deploy/compose. Scrape every broker, and give each cluster a job of its own.
global:
  scrape_interval: 15s
  evaluation_interval: 15s
rule_files: [rules.yaml]
scrape_configs:
  - job_name: ringmq
    static_configs:
      - targets: [broker-1:9092, broker-2:9092, broker-3:9092]
    # With security on, as a user that has the role `monitor`:
    # scheme: https
    # tls_config: { ca_file: ca.pem }
    # basic_auth: { username: prometheus, password_file: prometheus.password }
