/** Requests metric history, alerts, silences and webhooks. Each broker keeps its own data, so most go to all. */
import { systemClock } from '../../base/clock.ts'
import { type Silence, silenceLimits, silenceOf } from '../../protocol/domain/alert.ts'
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import { brokerIdOf } from '../../protocol/domain/thread-node.ts'
import { mergeTraffic } from '../../protocol/domain/traffic.ts'
import type { HistoryRange, SeriesName } from '../../protocol/domain/series.ts'
import { cryptoRandom, uuidHex } from '../../base/prng.ts'
import type { RequestToWrite } from '../../protocol/api.ts'
import { alterSilence } from '../../protocol/apis/alter-silence.ts'
import { describeAlerts } from '../../protocol/apis/describe-alerts.ts'
import { describeCluster } from '../../protocol/apis/describe-cluster.ts'
import { describeHistory } from '../../protocol/apis/describe-history.ts'
import { listConnections } from '../../protocol/apis/list-connections.ts'
import { testWebhooks } from '../../protocol/apis/test-webhooks.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { requestExtension } from '../cluster/extension-apis.ts'
import { outlastElection } from '../cluster/elections.ts'
import { beforeDeadline } from '../deadlines.ts'
import { BrokerError, check, isDenial, type Needs } from '../errors/broker-error.ts'
import { invalidArgument, RingMQError } from '../errors/error.ts'
import { type ListedAlert, mergeAlerts, mergeHistories } from './monitor-merge.ts'

const feature = 'history and alerts'
/** Keeps one hung broker from holding up the others' results. It exceeds the 5 s that a webhook test may take. */
const brokerMsMax = 8000

/** A broker whose data is missing from a result that combines all brokers, for example because it is down. */
export interface UnavailableSource {
  /** The code of the error, such as `BROKER_NOT_AVAILABLE`. */
  readonly code: string
  /** A message that names the broker and says why its data is missing. */
  readonly detail: string
}

/** The result of `admin.listAlerts`. */
export interface AlertList {
  /** The alerts that are firing now. Critical ones come first, and within each severity the newest. */
  readonly firing: readonly ListedAlert[]
  /** The alerts that have been resolved, with the most recently resolved first. */
  readonly past: readonly ListedAlert[]
  /** The silences that have not ended. */
  readonly silences: readonly Silence[]
  /** The brokers that did not respond, and whose alerts are therefore missing. */
  readonly incomplete: readonly UnavailableSource[]
}

export interface HistoryQuery {
  readonly names: readonly SeriesName[]
  readonly range: HistoryRange
  readonly key?: string | undefined
  /** The id of the only broker to ask. */
  readonly broker?: number | undefined
  readonly byBroker?: boolean | undefined
}

/** A silence to create with `admin.createSilence`. */
export interface NewSilence {
  /** How long the silence lasts; at most 366 days. */
  readonly durationMs: number
  /** The name of a rule, such as `BrokerDown`; all rules by default. */
  readonly rule?: string | undefined
  /** The whole name of the broker, topic, group or tube whose alerts are silenced; all by default. */
  readonly subject?: string | undefined
  /** Why the alerts are silenced, for other operators to read. */
  readonly comment?: string | undefined
}

interface Outcome {
  readonly errorCode: number
  readonly errorMessage: string | null
}

export class MonitorAdmin {
  readonly #cluster: Cluster

  constructor (cluster: Cluster) {
    this.#cluster = cluster
  }

  async history ({ names, range, key, broker, byBroker = false }: HistoryQuery) {
    const right = key === undefined ? undefined : ['Describe', key] as const
    const isOfTopic = names.some(name => name.startsWith('topic.'))
    const { responses, incomplete } = await this.#askAll(
      async id => await requestExtension(await this.#cluster.to(id), describeHistory, { names, range, key }, feature),
      { cluster: 'Describe', ...right && { group: right, [isOfTopic ? 'topic' : 'tube']: right } },
      broker
    )
    const [first] = responses.values()
    for (const [id, { stepMs }] of responses) {
      if (range === 'now' || stepMs === first!.stepMs) continue
      responses.delete(id)
      incomplete.push({ code: 'INVALID_CONFIG', detail: `broker ${id} has another monitor.interval than the first` })
    }
    for (const [id, { unread }] of responses) {
      for (const scope of unread) {
        incomplete.push({ code: 'REQUEST_TIMED_OUT', detail: `broker ${id}: its ${scope}s could not all be read` })
      }
    }
    const omitted = responses.values().reduce((sum, { omitted }) => sum + omitted, 0)
    return { ...mergeHistories(responses, range, byBroker), omitted, incomplete }
  }

  async alerts () {
    const { responses, incomplete } = await this.#askAlerts()
    const all = [...responses.values()]
    const { silences, rules } = all[0]!
    const alerts = mergeAlerts(all.flatMap(({ alerts }) => alerts))
    return { ...alerts, silences, rules, webhooks: all.flatMap(webhooksOf), incomplete }
  }

  /** Returns the busiest users, client ids and hosts of the last minute. */
  async traffic (search = '', broker?: number) {
    const request = { search, limit: 0, trafficOnly: true }
    const { responses, incomplete } = await this.#askAll(
      async id => await requestExtension(await this.#cluster.to(id), listConnections, request, feature),
      { cluster: 'Describe' },
      broker
    )
    return { ...mergeTraffic([...responses.values()].flatMap(({ traffic }) => traffic ?? [])), incomplete }
  }

  async silence ({ durationMs, ...matching }: NewSilence): Promise<Silence> {
    if (!Number.isSafeInteger(durationMs) || durationMs < 1 || durationMs > silenceLimits.durationMsMax) {
      throw invalidArgument('the duration of a silence', durationMs, 'whole milliseconds from 1 to 366 days')
    }
    if (typeof matching.subject === 'string') await this.#checkSubject(matching.subject)
    return (await this.#alter({ id: uuidHex(cryptoRandom).slice(0, 12), durationMs, ...matching }))[0]!
  }

  /** Returns how many of the alerts that fire now a silence covers, or null if the brokers do not tell. */
  async countSilenced (silence: Silence): Promise<number | null> {
    return await this.alerts().then(({ firing }) => countCovered(silence, firing), () => null)
  }

  /** Refuses what looks like a prefix, a list or a broker's id, unless a broker or an alert has that very name. */
  async #checkSubject (subject: string): Promise<void> {
    if (!/^\d+$|^\s|\s$|[*,]/.test(subject)) return
    const { responses } = await this.#askAlerts()
    const names = Array.from(responses.values(), ({ broker }) => broker)
    const subjects = [...responses.values()].flatMap(({ alerts }) => alerts.map(alert => alert.subject))
    if (names.includes(subject) || subjects.includes(subject)) return
    const example = responses.get(Number(subject))?.broker ?? names[0]
    throw invalidArgument(
      'subject',
      subject,
      `the whole name of one topic, group, tube or broker, such as ${example}; an id or a prefix matches no alert`
    )
  }

  async #askAlerts () {
    return await this.#askAll(
      async id => await requestExtension(await this.#cluster.to(id), describeAlerts, {}, feature),
      { cluster: 'Describe' }
    )
  }

  /** @throws BrokerError  RESOURCE_NOT_FOUND */
  async unsilence (id: string): Promise<void> {
    await this.#alter({ id, durationMs: 0 })
  }

  /** @throws BrokerError  RESOURCE_NOT_FOUND if no broker has such a webhook */
  async testWebhooks (name?: string) {
    const { responses, incomplete } = await this.#askAll(async id => {
      const connection = await this.#cluster.openTo(id, brokerMsMax)
      return await requestExtension(connection, testWebhooks, { name }, feature).finally(() => connection.close())
    }, { cluster: 'Alter' })
    const webhooks = [...responses.values()].flatMap(webhooksOf)
    if (webhooks.length > 0) return { webhooks, incomplete }
    const what = name === undefined ? 'a webhook' : 'a webhook of this name'
    throw new BrokerError(ErrorCode.RESOURCE_NOT_FOUND, `no broker has ${what}; see the setting alerts.webhooks`)
  }

  async #alter (request: RequestToWrite<typeof alterSilence>): Promise<Silence[]> {
    const cluster = this.#cluster
    return await outlastElection(cluster, async doubt => {
      const response = await requestExtension(await cluster.any(), alterSilence, request, feature)
      if (doubt !== undefined && response.errorCode === ErrorCode.RESOURCE_NOT_FOUND) return []
      check(response.errorCode, response.errorMessage, { cluster: 'Alter', user: cluster.username })
      return response.silences
    })
  }

  /**
   * Asks every broker. Returns the responses by ascending broker id, and the cause for each broker that gave none.
   * @throws RingMQError  if a broker denies the request, or none responds
   */
  async #askAll<Response extends Outcome> (ask: (id: number) => Promise<Response>, needs: Needs, only?: number) {
    const cluster = this.#cluster
    const [{ brokers }] = await Promise.all([
      (await cluster.any()).request(describeCluster, 2, { includeFencedBrokers: true }),
      cluster.brokers()
    ])
    const asked = brokers.filter(({ brokerId: id }) => id === brokerIdOf(id) && (only ?? id) === id)
      .sort((a, b) => a.brokerId - b.brokerId)
    if (asked.length === 0) throw new BrokerError(ErrorCode.BROKER_ID_NOT_REGISTERED, 'there is no such broker')
    const deadlineMs = systemClock.monotonicMs() + brokerMsMax
    const results = await Promise.allSettled(asked.map(async ({ brokerId, isFenced }) => {
      if (isFenced) throw new BrokerError(ErrorCode.BROKER_NOT_AVAILABLE, 'it is down', true)
      const late = new BrokerError(ErrorCode.REQUEST_TIMED_OUT, 'it did not respond in time')
      const response = await beforeDeadline(ask(brokerId), deadlineMs, late)
      check(response.errorCode, response.errorMessage, { ...needs, user: cluster.username })
      return response
    }))
    const responses = new Map<number, Response>()
    const incomplete: UnavailableSource[] = []
    for (const [index, result] of results.entries()) {
      const { brokerId } = asked[index]!
      if (result.status === 'fulfilled') responses.set(brokerId, result.value)
      else if (!(result.reason instanceof RingMQError) || isDenial(result.reason)) throw result.reason
      else incomplete.push({ code: result.reason.code, detail: `broker ${brokerId}: ${result.reason.message}` })
    }
    if (responses.size === 0) throw (results[0] as PromiseRejectedResult).reason
    return { responses, incomplete }
  }
}

export const countCovered = (silence: Silence, firing: readonly ListedAlert[]): number =>
  firing.filter(alert => silenceOf({ ...alert, endsAtMs: -1 }, [silence], silence.startsAtMs) !== undefined).length

function webhooksOf<Webhook extends { readonly lastSuccessMs: number }> (
  { broker, webhooks }: { readonly broker: string, readonly webhooks: readonly Webhook[] }
) {
  return webhooks.map(({ lastSuccessMs, ...webhook }) => {
    return { broker, ...webhook, lastSuccessMs: lastSuccessMs < 0 ? null : lastSuccessMs }
  })
}
