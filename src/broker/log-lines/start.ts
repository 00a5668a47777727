/** The fields of the broker's start line in the log: its version, addresses, data folder and settings. */
import { type BrokerConfig, brokerConfig, settingNames, settings } from '../../base/config/config.ts'
import { shownValue } from '../../base/config/setting.ts'
import { formatAddress } from '../../base/address.ts'

/** @param port  the client port that was bound */
export function startFields (version: string, config: BrokerConfig, port: number): Readonly<Record<string, unknown>> {
  return {
    version,
    clients: formatAddress({ host: config.bindAddr, port }),
    ...config.raftAddr === '' ? {} : { brokers: config.raftAddr },
    data: config.dataDir,
    settings: changedSettings(config)
  }
}

/**
 * Returns the settings that differ from their defaults, by the keys of the configuration file. Times are in
 * milliseconds, sizes in bytes.
 */
export function changedSettings (config: BrokerConfig): Record<string, unknown> {
  const defaults = brokerConfig()
  const changed = settingNames.filter(name => JSON.stringify(config[name]) !== JSON.stringify(defaults[name]))
  return Object.fromEntries(changed.map(name => [settings[name].key, shownValue(settings[name], config[name])]))
}
