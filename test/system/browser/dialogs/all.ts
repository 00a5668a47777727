/** The cases of all dialogs. */
import { cases as access } from './access.ts'
import { cases as brokers } from './brokers.ts'
import { cases as groups } from './groups.ts'
import { cases as jobs } from './jobs.ts'
import { cases as topics } from './topics.ts'

export const cases = [...brokers, ...topics, ...groups, ...jobs, ...access]
