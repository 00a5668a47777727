/** Schedules, conditions and flows. All of their clients work in each scenario; they differ in what is made likely. */
import type { Shape } from '../swarm.ts'
import type { WorkflowsShape } from '../workflow-shape.ts'
import { alone } from './clients.ts'
import { type Scenario, times } from './scenario.ts'

const clients: WorkflowsShape = {
  pauseMs: 150,
  bodiesMs: 0,
  workers: 2,
  concurrency: 1,
  keyConcurrency: 1,
  rate: 4,
  burst: 5,
  attemptsMax: 1,
  compression: 'producer',
  retentionBytes: 1024,
  zoneHours: [-7, -8, -9]
}

const only = (changes: Partial<WorkflowsShape>): Partial<Shape> => ({
  producers: [],
  consumers: 0,
  healMs: 0,
  isBrief: true,
  config: { logSegmentBytes: 4096 },
  workflows: { ...clients, ...changes }
})

export const workflows = {
  'signal-races': {
    story: 'signals arrive, also in transactions, while the bodies of their targets are read',
    subject: 'conditions',
    shape: { ...only({ bodiesMs: 100, pauseMs: 100 }), ...alone },
    script: [{ waitMs: 3000 }]
  },
  'disputed-zone': {
    story: 'schedules are set again and again, and pass between leaders whose zone tables differ',
    subject: 'conditions',
    shape: only({ pauseMs: 300 }),
    script: [{ waitMs: 1500 }, { handTo: 'second' }, { waitMs: 1500 }, { handTo: 'first' }, { waitMs: 1500 }]
  },
  'flow-failovers': {
    story: 'the leader of the job queue changes while flows run and are cancelled, and tubes are at their limits',
    subject: 'jobs',
    shape: only({}),
    script: [{ waitMs: 1000 }, ...times(2, { handTo: 'second' }, { waitMs: 700 }, { handTo: 'first' }, { waitMs: 700 })]
  }
} as const satisfies Record<string, Scenario>
