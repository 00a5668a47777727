/** Starts the metrics history and the alerts on thread 0, and responds to the queries of all threads. */
import { join } from 'node:path'
import type { Logger } from '../../base/logging/logger.ts'
import { gaugesOf } from '../monitor/gauges.ts'
import { Monitor } from '../monitor/monitor.ts'
import { MonitorFiles } from '../monitor/monitor-files.ts'
import type { MonitorQuery } from '../../net/gateway/monitor-queries.ts'
import { Sampler, type SamplerDependencies } from '../sampling/sampler.ts'

export interface OpenMonitor {
  respond(query: MonitorQuery): Promise<object>
  /** Stops sampling at shutdown. Otherwise group and tube alerts would be cleared when their partitions move away. */
  stop(): void
  close(): Promise<void>
}

export function openMonitor (dependencies: SamplerDependencies, logger: Logger): OpenMonitor {
  const { init: { config, broker: { clusterId, nodeId } }, clock, disk, gateway } = dependencies
  const isController = (): boolean => gateway()?.metadata.cluster.controller === nodeId
  // This is not awaited, so that reading the monitor's files does not delay the broker's start.
  const opened = Monitor.open({
    config,
    sender: { clusterId, clusterName: config.clusterName, broker: config.nodeId, publicUrl: config.httpPublicUrl },
    clock,
    logger,
    files: config.dataDir === 'memory' ? undefined : new MonitorFiles(disk, join(config.dataDir, 'meta'), logger),
    sampler: new Sampler(dependencies),
    cluster: () => ({ isController: isController(), silences: gateway()?.metadata.cluster.silences ?? [] })
  })
  opened.then(async monitor => await monitor.run(), error => logger.error({ error }, 'cannot start history and alerts'))
  return {
    respond: async query => {
      const monitor = await opened
      switch (query.what) {
        case 'history': {
          const { series, ...times } = await monitor.history(query.range, query.names, query.key, query.caller)
          return { ...times, series: series.map(one => ({ ...one, values: new Uint8Array(one.values.buffer) })) }
        }
        case 'alerts':
          return monitor.describeAlerts()
        case 'test':
          return await monitor.testWebhooks(query.name)
        case 'gauges':
          return gaugesOf(monitor, isController())
      }
    },
    stop: () => {
      opened.then(monitor => monitor.stop(), () => {})
    },
    close: async () => await opened.then(async monitor => await monitor.close(), () => {})
  }
}
