/** The thresholds with which the release writes its folders, as its bundles spell them. */
import { globSync } from 'node:fs'
import { join } from 'node:path'
import { builtCommand } from '../../support/start-command.ts'
import type { Threshold } from '../kit/thresholds.ts'

export function thresholdsOf (root: string): Readonly<Record<'always' | 'earlyFiles', Threshold[]>> {
  const cwd = join(builtCommand(root), '../..')
  const [reactor, controller] = ['reactor', 'controller'].map(name => globSync(`bundles/broker-${name}-????????.js`, { cwd })[0]!)
  const change = (usual: string, changed: string): Threshold => [reactor!, usual, changed]
  return {
    always: [
      // Retention is checked every second, and ten records fill the window of a share group.
      change('checkMs: 3e4', 'checkMs: 1000'),
      change('windowMax: 1e4', 'windowMax: 10'),
      // A signal that has missed stays marked in its log, as it does while another partition has no leader.
      change('this.#signals.size > 0 && this.#request === void 0', 'false')
    ],
    // Snapshots of all kinds and files of aborted transactions are written at once, and more than four rows in parts.
    earlyFiles: [
      [controller!, 'Math.max(this.#bytesMin, 4 * stateBytes)', '1'],
      change('unsavedBytesMax: 1 << 20', 'unsavedBytesMax: 1'),
      change('rangesMax: 1e4', 'rangesMax: 1'),
      change('wholeSlotsMax: 8192', 'wholeSlotsMax: 4'),
      change('stepSlots = 8192', 'stepSlots = 4')
    ]
  }
}
