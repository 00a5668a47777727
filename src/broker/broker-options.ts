/** The options of an embedded broker, with the types that the table of settings gives them. */
import type { BrokerConfig } from '../base/config/config.ts'

/** Every value may also be text, as in a configuration file: `'5s'`, `'1GiB'`. This form of `string` keeps an editor's list of allowed words. @internal */
type Text = string & {}

/**
 * All settings of docs/reference/configuration.md, by their camel-case names, such as `numPartitions`. A number counts in milliseconds or bytes, and text has
 * a unit, such as `'5s'` or `'1GiB'`. What is left out has its default.
 */
export type BrokerOptions = { readonly [Name in keyof BrokerConfig]?: BrokerConfig[Name] | Text | undefined } & {
  /** Short for `bindPort`. */
  readonly port?: number | undefined
  /** `'manual'`: the broker's date stands still until `broker.clock.advance` moves it. Only with `dataDir: 'memory'`. */
  readonly clock?: 'manual' | undefined
}
