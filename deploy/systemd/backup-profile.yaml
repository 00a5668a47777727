# The login of ringmq-backup.service. Copy to /etc/ringmq. In a cluster, list every broker.
broker_addrs: ["broker-1.example.net:9092"]
tls:
  ca_file: ca.pem
sasl:
  username: backup
  password_file: backup.password
