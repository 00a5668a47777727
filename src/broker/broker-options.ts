/** The options of an embedded broker. Their types are derived from the table of settings. */
import type { BrokerConfig } from '../config/config.ts'

/**
 * Every value may also be text, as in a configuration file: `'5s'`, `'1GiB'`. Unlike plain `string`, this type keeps an
 * editor's suggestions for the allowed values.
 * @internal
 */
type Text = string & {}

/**
 * All settings of docs/reference/configuration.md, by their camel-case names, such as `numPartitions`. Numbers are in
 * milliseconds or bytes, and text has a unit, such as `'5s'` or `'1GiB'`. Omitted settings have their defaults.
 */
export type BrokerOptions = { readonly [Name in keyof BrokerConfig]?: BrokerConfig[Name] | Text | undefined } & {
  /** Short for `bindPort`. */
  readonly port?: number | undefined
  /** Confirms that a broker whose data folder was used with `securityMode: 'on'` now starts with a lower mode. */
  readonly lowerSecurity?: boolean | undefined
  /**
   * `'manual'`: the broker's date stands still until `broker.clock.advance` moves it. Only with `dataDir: 'memory'`.
   */
  readonly clock?: 'manual' | undefined
}
