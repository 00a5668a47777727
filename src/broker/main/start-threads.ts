/**
 * Starts the broker's threads with or without the process's preloads (`--require` and `--import`). The preloads of
 * `ringmq broker` are meant for the broker, while those of an embedding program are meant for that program. But any
 * preload may be one that can run only once, or one without which no package is found. So if the threads cannot load
 * their code in the likely way, they try the other.
 */
import type { Logger } from '../../base/logging/logger.ts'
import { hasPreloads, inheritedFlags, type NodeFlags, threadFlags } from '../../base/node-flags.ts'
import { LoadFailed, Supervisor, type SupervisorOptions } from '../../runtime/threads/supervisor.ts'

export async function startThreads (
  optionsWith: (flags: NodeFlags) => SupervisorOptions,
  ownsProcess: boolean,
  logger: Logger
): Promise<Supervisor> {
  try {
    return await Supervisor.start(optionsWith(ownsProcess ? inheritedFlags() : threadFlags()))
  } catch (error) {
    if (!(error instanceof LoadFailed) || !hasPreloads()) throw error
    const way = ownsProcess ? 'without' : 'with'
    logger.warn({ reason: error.message }, `the threads start again, ${way} the modules of --require and --import`)
    return await Supervisor.start(optionsWith(threadFlags(!ownsProcess)))
  }
}
