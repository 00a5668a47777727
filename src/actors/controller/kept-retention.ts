/**
 * Keeps the default retention when a broker starts without it. The metadata holds it in the brokers' registrations, and
 * the longest of those applies. A broker that lacks a setting registers the longest that it finds there, so the value
 * outlasts the broker that was given it, and falls only once every broker is given a shorter one.
 *
 * A founder begins with the value of the backup that it restores, or else with the built-in one. One broker's setting
 * therefore cannot shorten the retention of a new cluster either.
 */
import { longer, longestRegistered, type Retaining, type RetentionLimit } from '../../config/agreed-retention.ts'
import { allBrokers, type BrokerConfigs } from '../../config/replication-rates.ts'
import type { BrokerRegistration } from './messages.ts'
import type { ControllerOptions } from './options.ts'

const defaultNames = { retentionMs: 'log.retention.ms', retentionBytes: 'log.retention.bytes' } as const

type Options = Pick<
  ControllerOptions,
  'entries' | 'registration' | 'lacksRetention' | 'endsOffsetsRetention' | 'nodeId' | 'member' | 'founders' | 'info'
>

export class KeptRetention {
  readonly #options: Options
  /** The limits in force that differ from this broker's configuration, as defaults of the cluster. */
  #defaults: Readonly<Record<string, string>> = {}
  /** This broker's registration, with the values that it keeps. */
  registration: BrokerRegistration
  /** Whether all those values come from other brokers, so that an incomplete log could give outdated ones. */
  isBorrowed = false

  constructor (options: Options) {
    this.#options = options
    this.registration = options.registration
    this.update()
  }

  /** The stored settings of brokers. The limits in force appear among the cluster's defaults, which outrank them. */
  get brokerConfigs (): BrokerConfigs {
    const { brokerConfigs } = this.#options.entries.machine.state
    if (Object.keys(this.#defaults).length === 0) return brokerConfigs
    return { ...brokerConfigs, [allBrokers]: { ...this.#defaults, ...brokerConfigs[allBrokers] } }
  }

  /** Call it when the registrations may have changed. Returns whether the defaults of topics have changed. */
  update (): boolean {
    const { entries, registration, lacksRetention = [], endsOffsetsRetention = false, member, info } = this.#options
    if (registration.retention === undefined) return false
    const kept = longestRegistered(this.#registered())
    const own = { ...registration.retention }
    for (const limit of lacksRetention) own[limit] = (kept.retention ?? own)[limit]
    const offsetsRetentionMs = endsOffsetsRetention
      ? undefined
      : registration.offsetsRetentionMs ?? kept.offsetsRetentionMs
    this.registration = { ...registration, retention: own, offsetsRetentionMs }

    const others = [...entries.machine.state.brokers.values()].filter(broker => broker.member !== member)
    const defaults: Record<string, string> = {}
    for (const limit of Object.keys(defaultNames) as RetentionLimit[]) {
      const agreed = others.map(({ retention }) => retention?.[limit] ?? 0).reduce(longer, own[limit])
      if (agreed !== registration.retention[limit]) defaults[defaultNames[limit]] = String(agreed)
    }
    const hasChanged = JSON.stringify(defaults) !== JSON.stringify(this.#defaults)
    this.#defaults = defaults
    if (hasChanged) {
      info({ overrides: defaults }, "the cluster's default retention applies; see ringmq cluster defaults")
    }
    return hasChanged
  }

  /** Returns each broker's last registration. After a start, it may not be known to be committed. */
  #registered (): Retaining[] {
    const { entries, registration, nodeId, member, founders } = this.#options
    const { brokers, restoredRetention } = entries.machine.state
    const logged = entries.uncommitted().filter(record => record.kind === 'broker-registered')
    const latest = new Map<number, Retaining>([...brokers.values(), ...logged].map(one => [one.nodeId, one]))
    const own = latest.get(nodeId)
    const isFounder = founders.some(founder => founder.member === member)
    this.isBorrowed = own?.retention === undefined && !isFounder
    if (own?.retention === undefined && isFounder) {
      latest.set(nodeId, { ...own, retention: registration.retention, ...restoredRetention })
    }
    return [...latest.values()]
  }
}
