/**
 * The cases with delayed messages, jobs and ordered messages. Each has a fresh cluster, whose clients do nothing else.
 */
import { MemoryWatchdog, type MemoryOfBroker } from '../memory.ts'
import { compareDisks, type RoundOptions } from '../round.ts'
import { killSleeping } from './asleep.ts'
import { raceCancels } from './cancels.ts'
import { fillDisks } from './full-disks.ts'
import { killLeaders } from './kills.ts'
import { killAmongDebounces } from '../flows/debounce.ts'
import { killAmongFlows } from '../flows/kills.ts'
import { paceKeys } from '../jobs/key-rates.ts'
import { killAmongWorkers } from '../jobs/kills.ts'
import { shareAmongTenants } from '../jobs/tenants.ts'
import { killLeadersOfGroups } from '../ordered/kills.ts'
import { killAmongSchedules } from '../schedules/kills.ts'
import { releaseAmongProducers } from '../ordered/releases.ts'
import { raceSignals } from './races.ts'
import { Stage } from './stage.ts'

export interface DelayedCase {
  readonly about: string
  readonly needs?: 'three brokers' | 'small disk'
  /** Further flags for all brokers. */
  readonly flags?: readonly string[]
  /** The case after which the short round runs, on the same cluster. */
  readonly follows?: string
  /** Returns what happened, in words. @throws with what is wrong */
  readonly show: (stage: Stage) => Promise<string>
}

export interface DelayedResult {
  readonly faults: number
  readonly memory: readonly MemoryOfBroker[]
  readonly summary: string
}

export const delayedCases: Readonly<Record<string, DelayedCase>> = {
  'delayed-kills': {
    about: 'kill -9 of leaders while delayed messages become due',
    needs: 'three brokers',
    show: killLeaders
  },
  'delayed-cancels': {
    about: 'delayed messages are cancelled when they become due, and now and then a leader is killed',
    needs: 'three brokers',
    show: raceCancels
  },
  'delayed-races': {
    about: 'cancels, replacements and releases by header race with due times, also in transactions, under kills',
    needs: 'three brokers',
    follows: 'delayed-cancels',
    show: raceSignals
  },
  'delayed-full-disk': {
    about: 'the disks of one broker and then of all are full while delayed messages become due',
    needs: 'small disk',
    show: fillDisks
  },
  'delayed-asleep': {
    about: 'kill -9 of the leader of a topic that sleeps, before messages in it are due',
    needs: 'three brokers',
    show: killSleeping
  },
  'schedules-kills': {
    about: 'kill -9 of leaders while schedules of messages and jobs tick each second, and are set again',
    needs: 'three brokers',
    follows: 'delayed-kills',
    show: killAmongSchedules
  },
  'jobs-kills': {
    about: 'kill -9 of any broker while workers take jobs',
    needs: 'three brokers',
    show: killAmongWorkers
  },
  'flows-kills': {
    about: 'kill -9 of brokers and workers while flows run',
    needs: 'three brokers',
    follows: 'jobs-kills',
    show: killAmongFlows
  },
  'jobs-debounce': {
    about: 'kill -9 of the job leader, once for each 500 debounced puts with five ids',
    needs: 'three brokers',
    follows: 'jobs-kills',
    show: killAmongDebounces
  },
  'jobs-tenants': {
    about:
      'kill -9 of the job leader while a tenant with ten quick jobs competes with one that has very many slow ones',
    needs: 'three brokers',
    follows: 'jobs-kills',
    show: shareAmongTenants
  },
  'jobs-key-rates': {
    about: 'kill -9 of the job leader while many keys wait for their rate, beside a held key and a very large one',
    needs: 'three brokers',
    show: paceKeys
  },
  'ordered-releases': {
    about: 'kill -9 of any broker while the slots of ordered messages are released',
    needs: 'three brokers',
    follows: 'ordered-kills',
    show: releaseAmongProducers
  },
  'ordered-kills': {
    about: 'kill -9 of leaders while ordered messages are sent',
    needs: 'three brokers',
    show: killLeadersOfGroups
  }
}

export async function runDelayed ({ needs, flags, show }: DelayedCase, options: RoundOptions): Promise<DelayedResult> {
  await using stage = await Stage.open({ ...options, flags, smallDisks: needs === 'small disk' })
  const memory = new MemoryWatchdog(() => stage.cluster.memory)
  try {
    const summary = await show(stage)
    await stage.cluster.repair()
    await compareDisks(stage.cluster)
    return { faults: stage.faults, memory: memory.stop(), summary }
  } catch (error) {
    throw stage.cluster.withLogs(error)
  } finally {
    memory.stop()
  }
}
