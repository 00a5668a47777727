/** Turns the lifecycle events of actors and threads into log lines and counters. */
import { noteCrash } from '../../base/crash-log.ts'
import type { Logger } from '../../base/logging/logger.ts'
import { type ThreadCounters, metrics } from '../../runtime/metrics/metrics.ts'
import type { OnRuntimeEvent } from '../../runtime/runtime-event.ts'

export function logRuntimeEvents (logger: Logger, counters: ThreadCounters): OnRuntimeEvent {
  return event => {
    const { kind, ...fields } = event
    if ('error' in event) noteCrash(`${kind}: ${String(event.error)}`)
    switch (event.kind) {
      case 'actor-running':
        logger.debug(fields, 'actor runs')
        break
      case 'actor-crashed':
        counters.add(metrics.actorRestarts)
        logger.error(fields, 'actor crashed; restarting it')
        break
      case 'actor-reopens':
        logger.warn(fields, 'a replica opens its log again')
        break
      case 'close-progressed':
        logger.debug(fields, 'actors closed')
        break
      case 'thread-replaced':
        counters.add(metrics.threadRestarts)
        logger.warn(fields, 'thread replaced')
        break
      case 'thread-started':
        logger.info(fields, 'a further thread has started')
        break
      case 'thread-not-started':
        logger.warn(fields, 'cannot start a thread; the broker goes on without it, and tries again later')
        break
      default:
        logger.error(fields, kind.replace('-', ' '))
    }
  }
}
