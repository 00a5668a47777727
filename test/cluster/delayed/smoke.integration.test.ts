/** The cases with delayed messages, with few messages: `npm run test:cluster -- --cases delayed` sends many. */
import { delayedCases } from './cases.ts'
import { testBriefly } from './short-round.ts'

for (const [name, case_] of Object.entries(delayedCases)) testBriefly(name, case_, 3)
