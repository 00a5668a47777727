/** The disk faults on a single broker, which has no other copy to fall back on. */
import { testBriefly } from '../delayed/short-round.ts'
import { compactionCases } from './cases.ts'

for (const name of ['compaction-damage', 'compaction-full-disk']) testBriefly(name, compactionCases[name]!, 1)
