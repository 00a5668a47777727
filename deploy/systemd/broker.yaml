# Copy to /etc/ringmq. `ringmq config check` validates it.
bind_addr: 0.0.0.0
advertised_addr: broker-1.example.net
data_dir: /var/lib/ringmq
log_dir: /var/log/ringmq
security:
  mode: "on"
  # A copy of the folder `broker` that `ringmq security init` writes, owned by the user ringmq.
  dir: /etc/ringmq/security
