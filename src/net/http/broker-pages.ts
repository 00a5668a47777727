/** Collects the data for /health, /metrics and /cluster/status from the counters of all threads and the gateway. */
import { noNode } from '../../actors/controller/messages.ts'
import { type HostPort, isLoopback } from '../../base/address.ts'
import type { BrokerConfig } from '../../config/config.ts'
import { holdsDeadLetters } from '../../protocol/domain/dead-letters.ts'
import { type Metric, metrics } from '../../runtime/metrics/metrics.ts'
import type { Gauge } from '../../protocol/domain/series.ts'
import { sumTopicMetrics } from '../../runtime/metrics/topic-metrics.ts'
import type { MemberId } from '../../base/ids.ts'
import { version } from '../../base/package-version.ts'
import { apiOf } from '../../protocol/apis.ts'
import {
  clusterStatus,
  offlinePartitions,
  orderedSlots,
  type OwnPartitions,
  ownPartitions
} from '../gateway/cluster-status.ts'
import { settingsInForce } from '../gateway/retry-owners.ts'
import type { Gateway } from '../gateway/gateway.ts'
import { monitorHost, type MonitorResponded } from '../gateway/monitor-queries.ts'
import { hostProblem, listedHosts } from './console/browser-safety.ts'
import { GroupLagReader } from './group-lag.ts'
import { type Health, type Readiness, healthOf, readinessOf } from './health.ts'
import type { GuardedRequest, Rejection } from './http-guard.ts'
import type { HttpPages } from './http-server.ts'
import { type MetricsPage, metricsPage } from './metrics-page.ts'
import { SharedPage } from './shared-page.ts'
import { readTubes } from './tube-counts.ts'

/** The longest wait for the gauges that thread 0 samples. The metrics page must load even if that thread hangs. */
const monitorMsMax = 1000

export interface PageOptions {
  readonly config: BrokerConfig
  readonly broker: HostPort & { readonly nodeId: number, readonly clusterId: string }
  readonly isAlone: boolean
  readonly threads: number
  readonly metrics: SharedArrayBuffer
  readonly topicMetrics: SharedArrayBuffer
  /** Returns the sum of a metric over all threads. */
  readonly total: (metric: Metric) => number
  /** The peers that the links report as down. */
  readonly down: ReadonlySet<MemberId>
  readonly disk: { readonly waitSeconds: number }
  /** Loads the names of the beanstalkd commands, in the order of their counters. */
  readonly jobCommands: () => Promise<readonly string[]>
}

export class BrokerPages implements HttpPages {
  readonly #gateway: Gateway
  readonly #options: PageOptions
  readonly #groupLag: GroupLagReader
  readonly #metricsPage: SharedPage
  #wasReady = false

  constructor (gateway: Gateway, options: PageOptions) {
    this.#gateway = gateway
    this.#options = options
    this.#groupLag = new GroupLagReader(gateway, options.config.metricsGroupPartitions)
    this.#metricsPage = new SharedPage({
      memory: gateway.memory,
      later: (delayMs, timeUp) => gateway.onTimer(delayMs, { timeUp }),
      render: async () => await this.#renderMetrics()
    })
  }

  health (): Health {
    const { config, isAlone, total } = this.#options
    return healthOf({
      node: config.nodeId,
      metadata: this.#gateway.metadata,
      isAlone,
      admitsUsers: this.#gateway.logins?.isReady !== false,
      leaderlessPartitions: this.ownPartitions().leaderless,
      quarantinedPartitions: total(metrics.quarantinedPartitions),
      refusingPartitions: total(metrics.refusingPartitions),
      crashingActors: total(metrics.crashingActors),
      diskWaitSeconds: this.#options.disk.waitSeconds,
      isDiskFull: total(metrics.diskFull) > 0,
      isMemoryFull: total(metrics.memoryFullness) > 0,
      stalledPartitions: total(metrics.stalledPartitions)
    })
  }

  readiness (): Readiness {
    const { metadata, logins } = this.#gateway
    const catchingUp = this.#options.total(metrics.catchingUpReplicas)
    const readiness = readinessOf({
      node: this.#options.config.nodeId,
      metadata,
      admitsUsers: logins?.isReady !== false,
      catchingUp,
      opening: this.#options.total(metrics.openingPartitions),
      hasStarted: this.#options.total(metrics.started) > 0,
      wasReady: this.#wasReady
    })
    this.#wasReady ||= readiness.healthy
    return readiness
  }

  async guard (request: GuardedRequest): Promise<Rejection | undefined> {
    const { config, broker } = this.#options
    const { logins, rights, audit, metadata } = this.#gateway
    // A port that was opened to other machines may be scraped under any name.
    if (request.listener.login !== 'required' && isLoopback(request.listener.bind.host)) {
      const problem = hostProblem(request.host, listedHosts(config.httpHosts, config.httpPublicUrl), {
        broker,
        metadata
      })
      if (problem !== undefined) return { status: problem.status, error: problem.detail }
    }
    if (config.securityMode === 'off') return undefined
    const { guard } = await import('./http-guard.ts')
    return await guard(request, { logins: logins!, rights: rights!, audit })
  }

  /** Simultaneous requests share a page, because each would otherwise hold the figures of all groups and tubes. */
  async metrics (): Promise<MetricsPage> {
    return await this.#metricsPage.read()
  }

  async #renderMetrics (): Promise<MetricsPage> {
    const { config, broker, threads, metrics: counters, topicMetrics } = this.#options
    const { metadata } = this.#gateway
    const topics = new Map<string, readonly number[]>()
    for (const [topicId, values] of sumTopicMetrics(topicMetrics, threads)) {
      const topic = metadata.byId(topicId)
      if (topic !== undefined) topics.set(topic.name, values)
    }
    const [groups, tubes, sampled] = await Promise.all([
      this.#groupLag.read(),
      readTubes(this.#gateway, config),
      this.#gateway.callAsync(monitorHost, { kind: 'query-monitor', query: { what: 'gauges' } }, monitorMsMax)
    ])
    const isController = metadata.cluster.controller === broker.nodeId
    const slots = orderedSlots(isController ? metadata.topics() : [], config.metricsTopics)
    const offline = offlinePartitions(metadata.cluster, metadata.topics(), this.#options.down)
    const partitions = { ...this.ownPartitions(), offline }
    const commands = await this.#options.jobCommands()
    const names = { api: (key: number) => apiOf(key)?.name, command: (index: number) => commands[index] }
    return await metricsPage(counters, names, {
      version,
      isController,
      knowsController: metadata.cluster.controller !== noNode,
      lastBackupMs: metadata.cluster.lastBackup?.createdMs,
      partitions,
      replicasBehind: this.readiness().behind,
      topics,
      deadLetterTopics: [...metadata.topics()].filter(topic => holdsDeadLetters(settingsInForce(topic, this.#gateway)))
        .map(({ name }) => name),
      slots,
      groups,
      tubes,
      sampled: (sampled as Partial<MonitorResponded<Gauge[]>>).body ?? []
    })
  }

  clusterStatus (): object {
    const { nodeId, clusterId } = this.#options.broker
    const { metadata } = this.#gateway
    return { clusterId, nodeId, ...clusterStatus(metadata.cluster, metadata.topics(), this.#options.down) }
  }

  ownPartitions (): OwnPartitions {
    const { isAlone, total, down } = this.#options
    const { metadata } = this.#gateway
    const counts = ownPartitions(metadata.cluster, metadata.topics(), down)
    // Without a quorum of controllers, the metadata cannot be updated and may list leaders that are gone. So also count
    // the local replicas that know of no leader.
    return isAlone ? counts : { ...counts, leaderless: Math.max(counts.leaderless, total(metrics.leaderlessReplicas)) }
  }
}
