/** What happens while partitions move between the threads of their brokers. */
import { twoThreads } from '../threads/thread-shape.ts'
import { alone, producers } from './clients.ts'
import { type Scenario, type Step, times } from './scenario.ts'

const powerLoss: Step = { fault: 'crash', on: 'first', forMs: 100 }

export const threads = {
  'calm-moves': {
    story: 'leaders and followers move between threads, and no client notices',
    shape: {
      faultsMs: 2000,
      healMs: 0,
      producers: producers(1, 100),
      consumers: 0,
      threads: { ...twoThreads, movePauseMs: 100, isCalm: true }
    },
    script: []
  },
  'move-and-power-loss': {
    story: 'partitions leave their journal for another thread, the power fails, and the number of threads changes',
    shape: {
      ...alone,
      healMs: 0,
      partitions: 6,
      producers: producers(4, 20),
      consumers: 0,
      config: { logSegmentBytes: 65_536 },
      threads: { ...twoThreads, counts: [2, 3] }
    },
    script: times(3, { fault: 'thread-moves', on: 'leader' }, powerLoss, { waitMs: 1000 })
  },
  'move-and-election': {
    story: 'the replicas move between threads before and after their leader is killed',
    shape: { healMs: 0, consumers: 0, threads: twoThreads },
    script: [
      { fault: 'thread-moves', on: 'second' },
      { fault: 'thread-moves', on: 'first' },
      { fault: 'kill', on: 'first', meanwhile: [{ fault: 'thread-moves', on: 'leader' }] }
    ]
  }
} as const satisfies Record<string, Scenario>
