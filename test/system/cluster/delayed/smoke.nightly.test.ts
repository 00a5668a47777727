/** The cases with delayed messages, with few messages: `npm run trial cluster -- --cases delayed` sends many. */
import { delayedCases } from './cases.ts'
import { testBriefly } from './short-round.ts'

for (const [name, case_] of Object.entries(delayedCases)) {
  const followers = Object.values(delayedCases).filter(({ follows }) => follows === name)
  if (case_.follows === undefined) testBriefly(name, case_, 3, followers)
}
