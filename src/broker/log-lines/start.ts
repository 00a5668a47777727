/** The fields of the broker's start line in the log: its version, addresses, data folder and settings. */
import { type BrokerConfig, brokerConfig, settingNames, settings } from '../../config/config.ts'
import { shownValue } from '../../config/setting.ts'
import { formatAddress } from '../../base/address.ts'
import { exactSize } from '../../base/text/units.ts'
import type { Sizing } from '../main/sizing.ts'

/** @param port  the client port that was bound */
export function startFields (
  version: string,
  { config, defaults }: Sizing,
  port: number
): Readonly<Record<string, unknown>> {
  return {
    version,
    clients: formatAddress({ host: config.bindAddr, port }),
    ...config.raftAddr === '' ? {} : { brokers: config.raftAddr },
    data: config.dataDir,
    settings: changedSettings(config, defaults)
  }
}

/**
 * Returns the settings that differ from their defaults, by the keys of the configuration file. Times are in
 * milliseconds, sizes in bytes.
 */
export function changedSettings (config: BrokerConfig, defaults = brokerConfig()): Record<string, unknown> {
  const changed = settingNames.filter(name => JSON.stringify(config[name]) !== JSON.stringify(defaults[name]))
  return Object.fromEntries(changed.map(name => [settings[name].key, shownValue(settings[name], config[name])]))
}

/** Returns the fields of the line that says how the broker was sized. */
export function sizingFields ({ config, resourceLimits }: Sizing): Record<string, string> {
  return {
    writeCache: exactSize(config.performanceWriteCacheBytes),
    readCache: exactSize(config.performanceReadCacheBytes),
    cleanerMemory: exactSize(config.logCleanerMemoryBytes),
    heapLimit: exactSize(resourceLimits.maxOldGenerationSizeMb * 2 ** 20)
  }
}
