/**
 * `npm run trial ageing -- [--brokers 3] [--segment-bytes N] [--files WEEK] [--trace SECOND]`: prints a line for each
 * week.
 */
import { parseArgs } from 'node:util'
import { formatBytes } from '../../../src/base/text/units.ts'
import { fromLoop } from '../../sim/microtasks.ts'
import { Trace } from '../../sim/trace.ts'
import { liveYear } from './year.ts'

const text = { type: 'string' } as const
const { values } = parseArgs({ options: { brokers: text, 'segment-bytes': text, files: text, trace: text } })
const print = (...cells: unknown[]): void => console.log(cells.map(cell => String(cell).padStart(11)).join(''))

print('week', 'load', 'alive', 'disk', 'files', 'open', 'memory', 'start ms', 'operations', 'read', 'missing')
const { waiting, idleWrites } = await fromLoop(() => liveYear({
  brokers: Number(values.brokers ?? 1),
  config: values['segment-bytes'] === undefined ? {} : { logSegmentBytes: Number(values['segment-bytes']) },
  trace: values.trace === undefined ? undefined : new Trace(console.log, Number(values.trace) * 1e6),
  onWeek: ({ number, load, aliveBytes, diskBytes, files, descriptors, memoryBytes, start, missing }, { brokers }) => {
    print(
      number,
      load,
      formatBytes(aliveBytes),
      formatBytes(diskBytes),
      files,
      descriptors,
      formatBytes(memoryBytes),
      Math.round(start.ms),
      start.operations,
      formatBytes(start.bytesRead),
      missing
    )
    if (number === Number(values.files)) {
      for (const [path, bytes] of brokers[0]!.disk.sizes) {
        print(bytes, ` ${path}`)
      }
    }
  }
}))
console.log(`${waiting.found.length} of ${waiting.stored.length} messages and jobs that waited all year have arrived`)
console.log(`idle groups have written ${idleWrites} batches`)
