/** Brokers that half fail for ever, return with old data, or have more work than time. */
import { createTopics } from '../../../src/protocol/apis/create-topics.ts'
import { deleteTopics } from '../../../src/protocol/apis/delete-topics.ts'
import { Caller } from '../clients/caller.ts'
import type { EndlessFault } from '../health/endless-faults.ts'
import { briefWatchMs, type EndlessShape, shortWatchMs } from '../health/endless-shape.ts'
import { founderCount, manyMoves } from '../health/replacement.ts'
import { monthMs } from '../health/wrong-clocks.ts'
import type { Shape } from '../swarm.ts'
import { producers, quiet } from './clients.ts'
import type { Scenario, Step } from './scenario.ts'

const forEver = (fault: EndlessFault, watchMs = shortWatchMs): Partial<Shape> => ({
  ...quiet,
  pingMs: 100,
  insyncMin: 2,
  config: { logSegmentBytes: 32_768 },
  endless: { faults: [fault], afterMs: 0, watchMs }
})

const besieged = (endless: Partial<EndlessShape>, more: Partial<Shape> = {}): Partial<Shape> => ({
  ...quiet,
  config: { logSegmentBytes: 32_768, controllerVoters: 3 },
  endless: { faults: [], afterMs: 0, watchMs: briefWatchMs, ...endless },
  ...more
})

const burst = (hasKill: boolean): Partial<Shape> => ({
  partitions: 150,
  pingMs: 100,
  config: { logSegmentBytes: 32_768 },
  burst: { messageMs: 2.5, hasKill }
})

export const health = {
  'hung-leader': { story: "a leader's syncs never return", shape: forEver('hung-syncs'), script: [] },
  'relapsing-leader': {
    story: "a leader's disk stalls twice a minute",
    shape: forEver('relapsing-disk', 70_000),
    script: []
  },
  'broken-leader': {
    story: 'all writes of a leader fail for ever, so that its replicas crash and cannot restart',
    shape: forEver('write-errors'),
    script: []
  },
  'restarting-leader': {
    story: 'a leader is killed every few seconds',
    shape: forEver('repeated-kills', 90_000),
    script: []
  },
  'cut-off-leader': {
    story: 'a leader never reaches its peers again, while clients reach it',
    shape: forEver('isolated'),
    script: []
  },
  'cut-between-two': { story: 'two brokers never reach each other again', shape: forEver('cut-from-peer'), script: [] },
  'full-leader': {
    story: "a leader's disk stays full for longer than its broker would be distrusted otherwise",
    shape: { ...forEver('full-disk', 100_000), pingMs: 250 },
    script: []
  },
  'clock-ahead': {
    story: 'one of three founders is a month ahead for a minute',
    shape: besieged({ clocks: { errorsMs: [monthMs], begins: 'founding', lastsMs: 60_000, faults: [] } }),
    script: []
  },
  'clocks-jump-together': {
    story: 'all clocks jump a month ahead, and stay there',
    shape: besieged({
      clocks: { errorsMs: [monthMs, monthMs, monthMs], begins: 'jump', lastsMs: Infinity, faults: [] }
    }),
    script: []
  },
  'boot-with-old-date': {
    story: 'one, two or all machines boot in 1970 or months ago, perhaps twice, and get the time later',
    shape: besieged(
      { hasOldBoots: true, watchMs: shortWatchMs },
      { pingMs: 250, config: { logSegmentBytes: 32_768, controllerVoters: 3, logClockJumpWaitMs: 1000 } }
    ),
    script: []
  },
  'far-follower': {
    story: 'a broker that is 250 ms away restarts, and gets a new replica, under steady writes',
    shape: besieged({ faults: ['far'] }),
    script: []
  },
  'moves-beside-outage': {
    story: 'operators move, shrink, cancel and drain while one of three brokers is down',
    shape: besieged({ faults: ['crash'], hasOperators: true }),
    script: []
  },
  'repair-beside-stuck-moves': {
    story: 'a broker loses its disk while a hundred moves wait for another whose disk is full',
    shape: besieged(
      { faults: ['full-disk'], replacement: { moves: manyMoves, drains: false } },
      { brokers: 5, founders: founderCount }
    ),
    script: []
  },
  'return-behind': {
    story: 'a follower misses a few writes to a partition that mostly sleeps, and returns with a slow disk',
    shape: { ...quiet, producers: producers(1, 500) },
    script: [{
      fault: 'stalled-disk',
      on: 'second',
      strength: 0,
      meanwhile: ['kill', 'isolated'].flatMap((
        fault
      ): Step[] => [{ fault, on: 'second', forMs: 3000 }, { waitMs: 4000 }])
    }]
  },
  'votes-of-deleted-topic': {
    story: 'a broker restarts after it has dropped the votes of a deleted topic from its file',
    shape: { producers: producers(1, 3000) },
    script: [],
    direct: ({ world, brokers }) => client => {
      const [broker, caller] = [brokers[0]!, new Caller(client, 'deleter')]
      world.complete('a topic has come and gone', 10_000, async () => {
        const topics = [{ name: 'brief', numPartitions: 40, replicationFactor: 3 }]
        await caller.send(broker, createTopics, 7, { topics, timeoutMs: 900 })
        await caller.pause(1000)
        await caller.send(broker, deleteTopics, 6, { topics, timeoutMs: 900 })
      })
      // The broker looks for such votes once a minute.
      world.run(62_000)
      world.complete('the broker restarts', 1000, async () => {
        broker.kill()
        broker.start()
      })
    }
  },
  burst: { story: 'all partitions wake at once, and messages cost time', shape: burst(false), script: [] },
  'burst-and-kill': { story: 'a broker is killed while all partitions wake at once', shape: burst(true), script: [] }
} as const satisfies Record<string, Scenario>
