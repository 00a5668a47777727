/**
 * `npm run bench share -- [cpu|handlers|failing-key|few-keys|timeouts …] [--rows R,… --servers S,… --rounds N --smoke]`:
 * share groups. The file of each part describes its method and its further flags.
 */
import { benchOptions, takeCount, wants } from '../harness.ts'
import { measureCpu } from './cpu.ts'
import { measureFailingKey } from './failing-key.ts'
import { measureFewKeys } from './few-keys.ts'
import { measureHandlers } from './handlers.ts'
import { measureTimeouts } from './timeouts.ts'

const parts = {
  cpu: measureCpu,
  handlers: measureHandlers,
  'failing-key': measureFailingKey,
  'few-keys': measureFewKeys,
  timeouts: measureTimeouts
}
const counts = {
  records: takeCount('--records'),
  handlers: takeCount('--handlers'),
  seconds: takeCount('--seconds'),
  changes: takeCount('--changes'),
  valueBytes: takeCount('--value-bytes')
}
const options = benchOptions()
for (const name of options.names) {
  if (!(name in parts)) throw new Error(`${name} is none of ${Object.keys(parts).join(', ')}`)
}
for (const [name, measure] of Object.entries(parts)) if (wants(options.names, name)) await measure(options, counts)
process.exit(0)
