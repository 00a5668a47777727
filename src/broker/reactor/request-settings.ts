/** Derives the settings that responses to clients depend on from the broker's configuration. */
import { resolve } from 'node:path'
import { archiveUrlOf } from '../../config/tiering.ts'
import type { ControllerOptions } from '../../actors/controller/options.ts'
import type { Logger } from '../../base/logging/logger.ts'
import { SharedLevel } from '../../base/logging/shared-level.ts'
import type { RequestOptions } from '../../net/kafka/request-context.ts'
import { ThreadAddresses } from '../../net/kafka/thread-addresses.ts'
import { threadOf } from '../../runtime/actors/placement.ts'
import type { ThreadContext } from '../../runtime/program.ts'
import type { ReactorInit } from '../actor-specs.ts'
import { describedSettings } from './described-settings.ts'
import { batchCompressor, compressionDefaults } from './topic-compression.ts'

type Settings = Pick<
  RequestOptions,
  'archiveUrl' |
  'autoCreateTopics' |
  'enableFollowerRead' |
  'brokerSettings' |
  'choosesReplicas' |
  'shownSettings' |
  'topicDefaults' |
  'compress' |
  'threads' |
  'logLevel'
>

/** Returns the ports and actor placement of this broker's threads, if the threads have their own addresses. */
export const reachableThreads = (
  { init: { threadPorts }, system }: ThreadContext<ReactorInit>
): ControllerOptions['threads'] =>
  threadPorts.length === 0
    ? undefined
    : { ports: threadPorts, threadOf: actor => threadOf(system.placement.lookup(actor)) }

export function requestSettings (context: ThreadContext<ReactorInit>, logger: Logger): Settings {
  const { init, thread, system } = context
  const { config, logger: { sharedLevel } } = init
  const archive = archiveUrlOf(config)?.trim()
  return {
    // A backup runs in another working directory.
    archiveUrl: archive === undefined || /^(s3|file):/i.test(archive) ? archive : resolve(archive),
    autoCreateTopics: config.autoCreateTopics,
    enableFollowerRead: config.enableFollowerRead,
    choosesReplicas: init.choosesReplicas === true,
    brokerSettings: describedSettings(init),
    shownSettings: new Map(init.shownSettings?.map(setting => [setting.name, setting])),
    logLevel: sharedLevel === undefined ? undefined : announced(new SharedLevel(sharedLevel), logger),
    topicDefaults: {
      ...compressionDefaults(config),
      ...config.deduplicationEnabled ? { 'ringmq.dedup': 'content' } : {}
    },
    compress: batchCompressor(config.compressionThresholdBytes, () => system.turn),
    // Clients can be given an address for each broker thread. This is set even if this broker's threads have none, so
    // that all brokers give clients the same metadata.
    threads: new ThreadAddresses(thread, actor => threadOf(system.placement.lookup(actor)))
  }
}

/** Wraps the shared log level so that each change is logged, if the old or the new level shows warnings. */
function announced (shared: SharedLevel, logger: Logger): RequestOptions['logLevel'] {
  return {
    get: () => shared.get(),
    set: to => {
      if (to === shared.get()) return
      const fields = { from: shared.get(), to }
      if (!logger.isLevelEnabled('warn')) shared.set(to)
      logger.warn(fields, 'a client changed the log level')
      shared.set(to)
    }
  }
}
