/**
 * Gives real brokers wrong clocks. One of three is a month ahead or behind, as the job queue's leader or a follower,
 * from its start or by a jump. Then all three jump together, are down for a month, and run beside an earlier release.
 * One, two or all also boot in 1970, and get the time a minute later.
 * Deletions wait only ten seconds after a jump here, so that a clock that stays wrong outlasts every wait.
 *
 * `npm run trial clocks -- [--seconds N] [--at-once N] [--only PATTERN]`
 */
import assert from 'node:assert/strict'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { ringmq } from '../../cli/kit.ts'
import { openRelease } from '../last-release.ts'
import { monthMs, Site } from './site.ts'

const { values } = parseArgs({
  options: {
    seconds: { type: 'string', default: '150' },
    'at-once': { type: 'string', default: '4' },
    only: { type: 'string', default: '' }
  }
})
const waitS = 10
const flags = ['--log-clock-jump-wait', `${waitS}s`]
const all = [0, 1, 2]
const since = (ms: number): number => Math.round((performance.now() - ms) / 100) / 10

async function oneIsWrong (folder: string, aheadMs: number, leads: boolean, restarts: boolean): Promise<string> {
  await using site = await Site.start(folder, flags)
  const { cluster } = site
  await site.store()
  const index = ((await cluster.leaderOf('__jobs', 0))! + (leads ? 0 : 1)) % 3
  if (restarts) await cluster.kill(index)
  await site.shift(index, aheadMs)
  const beganMs = performance.now()
  if (restarts) await cluster.start(index)
  let alertS: number | undefined
  while (since(beganMs) < Number(values.seconds)) {
    await site.store()
    if ((await site.clockAlerts()).length > 0) alertS ??= since(beganMs)
    await sleep(2000)
  }
  assert.ok(alertS! < 60, `an alert after ${alertS} s`)
  await site.assertUntouched()
  await cluster.isHealthy('orders', 30_000)
  await site.shift(index, 0)
  await site.lead(index, async (...words) => await ringmq([...words, '--broker', cluster.addresses.join()]))
  assert.equal(await cluster.leaderOf('orders', 0), index)
  await site.assertUntouched()
  return `an alert after ${alertS} s; ${JSON.stringify(site.untouched)}`
}

async function allMove (folder: string, restarts: boolean): Promise<string> {
  await using site = await Site.start(folder, flags)
  await site.store()
  if (restarts) await Promise.all(all.map(async index => await site.cluster.stop(index)))
  await Promise.all(all.map(async index => await site.shift(index, monthMs)))
  const beganMs = performance.now()
  if (restarts) await site.cluster.repair()
  const final = { messages: 0, groups: 0, results: 0, dueMessages: 3, dueJobs: 1 }
  const atS: Record<string, number> = {}
  while (Object.keys(atS).length < 5) {
    assert.ok(since(beganMs) < 300, `only ${JSON.stringify(atS)} after 300 s`)
    const counts = await site.count().catch(() => ({} as Record<string, number>))
    for (const [name, count] of Object.entries(final)) if (counts[name] === count) atS[name] ??= since(beganMs)
    assert.deepEqual(await site.clockAlerts(), [])
    await sleep(500)
  }
  const deliveryS = restarts ? 0 : 60
  for (const [name, s] of Object.entries(atS)) assert.ok(s >= deliveryS + (name.startsWith('due') ? 0 : waitS), name)
  return `seconds until they proceed: ${JSON.stringify(atS)}`
}

/** If all boot, the power was off for a month. The brokers' first run is therefore that long ago. */
async function bootIn1970 (folder: string, count: number): Promise<string> {
  const cutMs = count === all.length ? monthMs : 0
  await using site = await Site.start(folder, flags, [], -cutMs)
  const { cluster, client } = site
  const booting = all.slice(0, count)
  await client.admin().ensureTopic({ name: 'ticks', partitions: 1, replicas: 3 })
  const beganMs = Date.now() - cutMs
  await client.delayedProducer().setSchedule('tick', { topic: 'ticks', value: 'tick' }, { every: '5s' })
  if (cutMs === 0) await site.store()
  await sleep(12_000)
  await Promise.all(booting.map(async index => await cluster.kill(index)))
  await Promise.all(booting.map(async index => await site.shift(index, 60_000 - Date.now())))
  await cluster.repair()
  const storeFor = async (seconds: number): Promise<void> => {
    for (const fromMs = performance.now(); since(fromMs) < seconds; await sleep(10_000)) await site.store()
  }
  await storeFor(60)
  const alerts = await site.clockAlerts()
  assert.ok(alerts.length >= count, `only ${alerts.length} alerts`)
  await Promise.all(booting.map(async index => await site.shift(index, 0)))
  await storeFor(Number(values.seconds))
  await site.assertUntouched()
  assert.deepEqual(await site.clockAlerts(), [])
  let lastMs = beganMs
  for await (const { headers } of client.reader({ topic: 'ticks' })) {
    const tickMs = Number(String(headers['ringmq-tick']))
    assert.ok(lastMs < tickMs && tickMs <= Date.now(), `the schedule ran for ${tickMs} after ${lastMs}`)
    lastMs = tickMs
    if (tickMs > Date.now() - 10_000) break
  }
  return `${JSON.stringify(site.untouched)}; ${alerts.join('; ')}`
}

/** Returns how many milliseconds after the start of three brokers a message arrives that fell due in their downtime. */
async function dueAfterStartMs (folder: string, roots: string[], pauses: boolean): Promise<number> {
  await using site = await Site.start(await mkdtemp(join(folder, 'run-')), [], roots)
  const { cluster, client } = site
  await client.producer().send({ topic: 'later', partition: 0, value: 'due', delay: '5m' })
  await Promise.all(all.map(async index => await cluster.stop(index)))
  // The brokers wake ten minutes later, so the first of them has a jump to explain.
  await Promise.all(all.map(async index => await site.shift(index, 600_000)))
  await cluster.start(2)
  if (pauses) cluster.pause(2)
  const beganMs = Date.now()
  await Promise.all([0, 1].map(async index => await cluster.start(index)))
  const messages = client.reader({ topic: 'later', onError: () => {} })[Symbol.asyncIterator]()
  const { timestamp } = (await messages.next()).value!
  await messages.return?.()
  if (pauses) cluster.resume(2)
  await sleep(20_000)
  assert.deepEqual(await site.clockAlerts(), [])
  return timestamp - 600_000 - beganMs
}

async function rightClocks (folder: string): Promise<string> {
  const { root } = openRelease()
  const ms = {
    released: await dueAfterStartMs(folder, [root, root, root], false),
    today: await dueAfterStartMs(folder, [], false),
    mixed: await dueAfterStartMs(folder, [root], false),
    releasedWithPause: await dueAfterStartMs(folder, [root, root, root], true),
    todayWithPause: await dueAfterStartMs(folder, [], true)
  }
  return `no alert; milliseconds from the start to a due message: ${JSON.stringify(ms)}`
}

const cases: Array<[string, (folder: string) => Promise<string>]> = [
  ['right clocks', rightClocks],
  ['all jump together', folder => allMove(folder, false)],
  ['all are down for a month', folder => allMove(folder, true)]
]
for (const count of [1, 2, 3]) cases.push([`${count} of 3 boot in 1970`, folder => bootIn1970(folder, count)])
for (const aheadMs of [monthMs, -monthMs]) {
  for (const [leads, restarts] of [[true, false], [true, true], [false, false], [false, true]] as const) {
    const name = `one ${leads ? 'leader' : 'follower'} ${restarts ? 'starts' : 'jumps'} ${
      aheadMs > 0 ? 'ahead' : 'behind'
    }`
    cases.push([name, folder => oneIsWrong(folder, aheadMs, leads, restarts)])
  }
}

const left = cases.filter(([name]) => new RegExp(values.only).test(name))
assert.ok(left.length > 0, `--only ${values.only} matches no case`)
await Promise.all(Array.from({ length: Number(values['at-once']) }, async () => {
  for (let next = left.shift(); next !== undefined; next = left.shift()) {
    const folder = await mkdtemp(join(tmpdir(), 'ringmq-clocks-'))
    const result = await next[1](folder).catch((error: Error) => {
      process.exitCode = 1
      return `FAILED: ${error.stack}`
    })
    console.log(`${next[0]}: ${result}`)
    await rm(folder, { recursive: true, force: true })
  }
}))
