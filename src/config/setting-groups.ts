/** Groups the broker's settings by purpose, for `broker --help` and the reference. */
import { type SettingName, settingNames, settings } from './config.ts'

/** A setting belongs to the first group whose pattern matches its key. */
const patterns = Object.entries({
  Basics: /^(node_id|data_dir|threads|bind_|jobs_port)/,
  Clients: /^(advertised_(addr|port)|listeners|max_|message_|jobs_|transaction\.|group\.|offsets\.)|idle_timeout/,
  'Defaults for topics': /^(auto_create_|num_partitions|default_|compression_|deduplication_)/,
  Storage: /^(log|archive)\./,
  Cluster: /^(advertised_)?raft_addr|^(discovery\.|rack|cluster_|controller_|broker_|enable_follower_)/,
  Replication: /^(raft\.|replica|performance\.max_batch)/,
  Restore: /^restore\./,
  Security: /^security\./,
  Console: /^(http|schema_registry)\./,
  Logging: /^(log_dir|logging\.)/,
  'Metrics and alerts': /^(metrics|monitor|alerts)\./,
  Tuning: /./
})
const unused = 'Accepted without effect'

const groupOf = (name: SettingName): string =>
  settings[name].unused === undefined ? patterns.find(([, pattern]) => pattern.test(settings[name].key))![0] : unused

export function settingGroups (): Array<[heading: string, names: SettingName[]]> {
  const groups = Map.groupBy(settingNames, groupOf)
  return [...patterns.map(([heading]) => heading), unused].map(heading => [heading, groups.get(heading)!])
}
