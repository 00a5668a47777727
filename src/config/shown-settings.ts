/** The broker's settings as operators see them in the console. */
import { type BrokerConfig, brokerConfig, settingNames, settings } from './config.ts'
import { asWritten, type Setting, shownValue } from './setting.ts'
import { topicSettings } from './topic-config.ts'

export interface ShownSetting {
  readonly name: string
  readonly value: string
  readonly source: string
  readonly fallback: string
  readonly description: string
  /** The name of the cluster-wide default that outranks this setting. */
  readonly brokerWide?: string
}

/** @param sources  the flag, variable or file of each setting that was given; an embedded broker has none */
export function shownSettings (
  config: BrokerConfig,
  sources?: ReadonlyMap<string, string>,
  defaults = brokerConfig()
): ShownSetting[] {
  return settingNames.map(name => {
    const setting: Setting = settings[name]
    const written = (values: BrokerConfig): string => asWritten(shownValue(setting, values[name]), setting.unit)
    const [value, fallback] = [written(config), written(defaults)]
    const source = sources?.get(name) ?? (sources !== undefined || value === fallback ? 'default' : 'startBroker')
    const { brokerWide } =
      topicSettings.find(one => typeof one.fallback !== 'string' && one.fallback.setting === name) ?? {}
    return { name: setting.key, value, source, fallback, description: setting.meaning, ...brokerWide && { brokerWide } }
  })
}
