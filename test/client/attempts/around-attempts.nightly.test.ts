// own process: it watches all timers, and changes the date
/** The cases around an attempt also hold for a retrying consumer with `mode: 'wait'`. */
import { kinds } from './service.ts'

kinds.push('retrying consumer that waits')
await import('./around-attempts.integration.test.ts')
