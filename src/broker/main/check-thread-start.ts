/** Decides whether a thread may start while the broker runs. */
import { version } from '../../base/package-version.ts'
import type { MemoryBoard } from '../../runtime/memory-board.ts'
import { Descriptors } from '../../storage/disk/descriptors.ts'
import { threadFiles } from './capacity.ts'
import { checkVersion } from '../load-late.ts'
import { threadBytes } from '../reactor/thread-budgets.ts'

/** @param starting  how many additional threads are starting @throws the reason why this one must not */
export function checkThreadStart (board: MemoryBoard, starting: number): void {
  checkVersion(version)
  if (starting === 0) return
  if (board.fact('fullness') > 0 || board.spareBytes < starting * threadBytes) throw new Error('memory is short')
  if (Descriptors.ofProcess().shortageFor(starting * threadFiles) !== undefined) {
    throw new Error('too many files are open')
  }
}
