apiVersion: v2
name: ringmq
description: A message broker that speaks Kafka's protocol, with delayed messages and a job queue
type: application
version: 0.8.0
appVersion: 0.8.0
kubeVersion: ">=1.28.0-0"
