import t from 'tap'
import { watchIdleCores } from '../../src/linux/idle-cores.ts'

const stat = (busy: number, idle: number, iowait: number): string =>
  `cpu  ${busy} 0 0 ${idle} ${iowait} 0 0 0 7 7\n${[0, 1, 2, 3].map(core => `cpu${core} 0 0 0 0\n`).join('')}intr 1\n`

t.test('idle cores are measured from call to call, and are unlimited while unknown', async t => {
  const readings = [stat(500, 900, 0), stat(800, 980, 20), stat(1200, 980, 20), stat(1200, 980, 20), 'nonsense']
  const idleCores = watchIdleCores(() => readings.shift()!)
  t.strictSame(Array.from({ length: 5 }, idleCores), [Infinity, 1, 0, Infinity, Infinity])
})
