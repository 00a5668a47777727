/** One cycle of the case: `npm run trial cluster -- --cases compaction-away` runs more. */
import { testBriefly } from '../delayed/short-round.ts'
import { compactionCases } from './cases.ts'

testBriefly('compaction-away', compactionCases['compaction-away']!, 3)
