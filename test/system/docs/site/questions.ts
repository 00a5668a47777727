/**
 * What a new user or an operator types into the site's search, and the page that answers it. A model wrote these before
 * the search was first tried. Do not reword one to make it pass: improve the page's headings or the search instead.
 */
export const questions: ReadonlyArray<readonly [question: string, page: string]> = [
  ['how do I install it', 'docs/operations/install.md'],
  ['send a message with a delay', 'docs/guides/delayed-messages.md'],
  ['run a job every night with cron', 'docs/guides/schedules.md'],
  ['dead letter queue', 'docs/guides/retries.md'],
  ['how to retry a failed job', 'docs/guides/job-failures.md'],
  ['rate limit jobs', 'docs/guides/job-limits.md'],
  ['start a broker in unit tests', 'docs/guides/embedding.md'],
  ['migrate from BullMQ', 'docs/guides/migration.md'],
  ['avoid duplicate messages', 'docs/guides/deduplication.md'],
  ['which Kafka clients are supported?', 'docs/reference/compatibility.md'],
  ['what is the maximum message size?', 'docs/reference/limits.md'],
  ['enable TLS', 'docs/security/quick-start.md'],
  ['give a user access to a topic', 'docs/security/rights.md'],
  ['docker compose', 'docs/operations/deploy.md'],
  ['add a broker to the cluster', 'docs/operations/cluster-changes.md'],
  ['how do I restore a backup?', 'docs/operations/restore.md'],
  ['upgrade without downtime', 'docs/operations/upgrade.md'],
  ['monitor with Prometheus', 'docs/operations/monitoring.md'],
  ['store old messages in S3', 'docs/operations/tiered-storage.md'],
  ['how much memory does a broker need?', 'docs/operations/sizing.md']
]
