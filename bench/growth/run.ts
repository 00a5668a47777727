/**
 * Measures a broker's CPU time for each operation at a usual size N and at 10 N. An operation whose cost follows what
 * it changes, and not all that the broker holds, costs about the same at both. Any failed request ends the run.
 *
 *   npm run bench growth -- [partitions] [groups] [consumers] [producers] [segments]
 *
 *   --size N     measures only this size, as in `partitions --size 15000`
 *   --threads N  the broker's threads; 1 by default
 *   --root DIR   measures another built checkout
 *   --smoke      uses tiny sizes and no pauses
 */
import { parseArgs } from 'node:util'
import { projectRoot } from '../../test/support/folders.ts'
import { figure, wants } from '../harness.ts'
import { kinds } from './kinds.ts'
import { MeasuredBroker } from './measured-broker.ts'

const { values: flags, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    size: { type: 'string' },
    threads: { type: 'string', default: '1' },
    root: { type: 'string', default: projectRoot },
    smoke: { type: 'boolean', default: false }
  }
})
const unknown = positionals.find(name => !(name in kinds))
if (unknown !== undefined) throw new Error(`cannot measure ${unknown}; choose from ${Object.keys(kinds).join(', ')}`)
const printRow = (cells: readonly string[]): void => console.log(`| ${cells.join(' | ')} |`)

for (const [name, { usual, run }] of Object.entries(kinds)) {
  if (!wants(positionals, name)) continue
  const sizes = flags.size !== undefined ? [Number(flags.size)] : flags.smoke ? [3] : [usual, 10 * usual]
  const columns: Array<Map<string, number>> = []
  for (const size of sizes) {
    const broker = new MeasuredBroker({ threads: Number(flags.threads), root: flags.root, isSmoke: flags.smoke })
    try {
      await broker.start()
      await run(broker, size)
    } finally {
      await broker.kill()
    }
    columns.push(broker.figures)
  }
  const head = [name, ...sizes.map(size => size.toLocaleString('en')), ...sizes.length > 1 ? ['ratio'] : []]
  printRow(head)
  printRow(head.map(() => '---'))
  for (const what of columns[0]!.keys()) {
    const [small, large] = columns.map(figures => figures.get(what)!)
    printRow([what, ...(large === undefined ? [small] : [small, large, large / small!]).map(figure)])
  }
  console.log()
}
