/**
 * `npm run trial tiered-clients`: Java, librdkafka, franz-go, the SDK and a share group read a tiered topic with
 * transactions and delayed messages, and must get what a topic without tiering gives. The leader is killed once during
 * the writes, and once while Java's consumer is in the archive. It needs five times the archive's size on disk.
 *
 *   --archived SIZE   2GB by default
 *   --local SIZE      64MiB by default
 */
import { parseArgs } from 'node:util'
import { parseSize } from '../../../../src/base/text/units.ts'
import { Results } from '../results.ts'
import { runTiered } from './trial.ts'

const { values } = parseArgs({
  options: { archived: { type: 'string', default: '2GB' }, local: { type: 'string', default: '64MiB' } }
})
const [archivedBytes, localBytes] = [parseSize(values.archived), parseSize(values.local)]
if (archivedBytes === undefined || localBytes === undefined) throw new Error('write sizes such as 50MB or 4MiB')
const results = new Results()
await runTiered(results, { archivedBytes, localBytes, searches: 3 })
results.finish()
