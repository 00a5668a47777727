/** The cases of all dialogs. */
import { cases as access } from './access.ts'
import { cases as jobs } from './jobs.ts'
import { cases as topics } from './topics.ts'

export const cases = [...topics, ...jobs, ...access]
