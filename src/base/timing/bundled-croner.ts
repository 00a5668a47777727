/** The entry points that users may bundle import this module, because bundlers follow only a real import of croner. */
import * as croner from 'croner'
import { provideCroner } from './cron.ts'

provideCroner(croner)
