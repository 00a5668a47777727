/** One cycle of the case: `npm run trial cluster -- --cases compaction-join` runs more. */
import { testBriefly } from '../delayed/short-round.ts'
import { compactionCases } from './cases.ts'

testBriefly('compaction-join', compactionCases['compaction-join']!, 3)
