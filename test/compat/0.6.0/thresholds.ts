/** The thresholds with which the release writes its folders, as its bundle spells them. */
import { globSync } from 'node:fs'
import { join } from 'node:path'
import { builtCommand } from '../../support/start-command.ts'
import type { Threshold } from '../kit/thresholds.ts'

export function thresholdsOf (root: string): Readonly<Record<'always' | 'earlyFiles', Threshold[]>> {
  const [bundle] = globSync('bundles/broker-reactor-????????.js', { cwd: join(builtCommand(root), '../..') })
  const change = (usual: string, changed: string): Threshold => [bundle!, usual, changed]
  return {
    // Retention is checked every second, and ten records fill the window of a share group.
    always: [change('checkMs: 3e4', 'checkMs: 1000'), change('windowMax: 1e4', 'windowMax: 10')],
    // Snapshots of all kinds and files of aborted transactions are written at once, and more than four rows in parts.
    earlyFiles: [
      change('Math.max(this.#bytesMin, 4 * stateBytes)', '1'),
      change('unsavedBytesMax: 1 << 20', 'unsavedBytesMax: 1'),
      change('rangesMax: 1e4', 'rangesMax: 1'),
      change('wholeRowsMax: 8192', 'wholeRowsMax: 4'),
      change('stepRows = 8192', 'stepRows = 4')
    ]
  }
}
