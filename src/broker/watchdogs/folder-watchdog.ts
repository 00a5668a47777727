import type { Logger } from '../../base/logging/logger.ts'
import { realTimers } from '../../base/host/real-timers.ts'
import type { DataDirectory } from '../../storage/disk/data-directory.ts'

const checkMs = 30_000

/**
 * Checks regularly that the data folder still exists, and refills the disk space reserve when there is free space.
 *
 * @param directory  undefined for a broker in memory
 * @param onLost     called once, when the folder is gone; the checks end then
 * @returns a function that ends the checks
 */
export function watchFolder (directory: DataDirectory | undefined, logger: Logger, onLost: () => void): () => void {
  if (directory === undefined) return () => {}
  const { path } = directory
  let hasSpace = true
  const check = async (): Promise<void> => {
    if (!await directory.isThere()) {
      end()
      logger.fatal(
        { path },
        'the data folder was removed or replaced; the broker stops, because it can no longer store anything'
      )
      onLost()
      return
    }
    const filled = await directory.reserve.fill()
    if (hasSpace && !filled) logger.warn({ path }, 'the disk of the data folder is nearly full')
    hasSpace = filled
  }
  const checkAgain = (): void => {
    check().catch(error => logger.warn({ path, error }, 'the data folder could not be checked'))
  }
  const timer = realTimers.setInterval(checkAgain, checkMs).unref()
  const end = (): void => realTimers.clearInterval(timer)
  checkAgain()
  return end
}
