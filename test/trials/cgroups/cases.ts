/** `cases.ts [CASE...]` runs the cases of run.ts in a built checkout. It avoids tap, which emulation makes slow. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { poll } from '../../support/until.ts'
import { Cgroup, type Limit, version } from './cgroup.ts'
import { LimitedBroker, type Start } from './limited-broker.ts'

const limitMib = 512
const [reserveMib, marginMib] = [96, 64]
/** A broker that the kernel throttles takes many seconds for any response. */
const healthMsMax = 5000
/** A broker that has just become full collects its garbage twice in this time. */
const steadyMs = 5000

interface Scene {
  readonly broker: LimitedBroker
  readonly own: Cgroup
  readonly parent: Cgroup
}

async function expectBudget ({ broker }: Scene, mib: number): Promise<void> {
  assert.equal(await poll(() => broker.gaugeMib('budget'), budget => budget === mib, 1000), mib, 'the budget in MiB')
}

async function fill (scene: Scene, budgetMib: number): Promise<void> {
  const { broker, own } = scene
  await expectBudget(scene, budgetMib)
  await broker.fill(steadyMs)
  const usedMib = Math.round(await broker.gaugeMib('used'))
  console.log(`  it refuses more than ${broker.jobs} jobs, and uses ${usedMib} MiB of a budget of ${budgetMib} MiB`)
  console.log(
    `    so far: at most ${Math.round(broker.peakMib)} MiB of anonymous memory, ` +
      `/health within ${Math.round(broker.slowestHealthMs)} ms` +
      (version === 2 ? `, stalled for ${Math.round(own.stalledMs)} ms` : '')
  )
}

async function drain ({ broker }: Scene): Promise<void> {
  await broker.drain(1 / 5)
  await broker.untilAccepted()
  console.log('  it accepts jobs again after a fifth are deleted')
}

async function raise ({ broker }: Scene, group: Cgroup, limit: Limit): Promise<void> {
  group.limit(limit, 2 * limitMib)
  await broker.untilAccepted()
  console.log(`  it accepts jobs again after memory.${limit} is raised`)
}

async function startUnder (scene: Scene, group: Cgroup, start: Start = {}): Promise<void> {
  group.limit('max', limitMib)
  await scene.broker.start(start)
  await fill(scene, limitMib - reserveMib)
  await scene.broker.untilConsoleAnswers()
  console.log('  its console starts')
  await drain(scene)
}

const cases: Record<string, (scene: Scene) => Promise<void>> = {
  max: async scene => await startUnder(scene, scene.own),
  hidden: async scene =>
    await startUnder(scene, scene.parent, {
      isContained: true,
      flags: version === 1 ? [] : ['--memory-limit', `${limitMib}MiB`]
    }),
  // No limit is lowered below the present use, because the kernel would then kill or stall any process.
  async changes (scene) {
    await scene.broker.start({})
    for (const group of [scene.own, scene.parent]) {
      group.limit('max', limitMib)
      await fill(scene, limitMib - reserveMib)
      await raise(scene, group, 'max')
    }
  },
  async restart (scene) {
    const { broker, own } = scene
    own.limit('max', limitMib)
    await broker.start({})
    await fill(scene, limitMib - reserveMib)
    await broker.stop()
    await broker.start({})
    await fill(scene, limitMib - reserveMib)
    await drain(scene)
  },
  ...version === 2 && {
    async high (scene) {
      scene.own.limit('high', limitMib)
      await scene.broker.start({})
      await fill(scene, limitMib - marginMib)
      assert.match(scene.broker.log, /nears memory\.high/)
      await raise(scene, scene.own, 'high')
      scene.own.limit('high', limitMib)
      await fill(scene, limitMib - marginMib)
      await drain(scene)
    }
  },
  ...version === 2 && /^SwapTotal: +[1-9]/m.test(readFileSync('/proc/meminfo', 'latin1')) && {
    async swap (scene) {
      const swapMib = 64
      scene.parent.limitSwap(swapMib)
      scene.parent.limit('high', limitMib - swapMib)
      await scene.broker.start({})
      await fill(scene, limitMib - marginMib)
      await drain(scene)
    }
  }
}

async function run (name: string): Promise<void> {
  using parent = new Cgroup()
  parent.limitSwap(0)
  using own = new Cgroup(parent)
  await using broker = new LimitedBroker(own)
  const startMs = performance.now()
  try {
    await cases[name]!({ broker, own, parent })
    assert(broker.isAlive && own.kills === 0, 'nothing is killed')
    assert.deepEqual(broker.failedProbes, [], '/health always answers')
    assert(broker.slowestHealthMs < healthMsMax, '/health answers in time')
    assert.doesNotMatch(broker.log, /crashed|thread exited/)
  } catch (error) {
    console.log(`FAILED ${name}:`, error, `\n${broker.log.slice(-3000)}`)
    process.exitCode = 1
  }
  console.log(`  it took ${Math.round((performance.now() - startMs) / 1000)} s, with ${own.kills} kills`)
}

for (const name of process.argv.length > 2 ? process.argv.slice(2) : Object.keys(cases)) {
  assert(name in cases, `this machine has only these cases: ${Object.keys(cases).join(' ')}`)
  console.log(`${name}, in a cgroup of version ${version}:`)
  await run(name)
}
