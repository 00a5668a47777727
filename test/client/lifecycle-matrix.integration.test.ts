/**
 * Tests every way to consume against every lifecycle event, with real brokers and sockets, following the table in
 * docs/reference/sdk-behaviour.md. In most cells `a` is done, the handler of `b` is running when the event occurs, and
 * `c` is fetched but not started.
 */
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import t, { type Test } from 'tap'
import type { DeadLetters } from '../../src/index.ts'
import { openBroker, temporaryFolder } from '../broker/kit.ts'
import { until } from '../support/until.ts'
import { numbers } from './consumer-kit.ts'
import { allWays, groupWays, handlerWays, Scene, type WayName } from './lifecycle-kit.ts'
import { blockEventLoop, openProxiedBroker } from './outage-kit.ts'
import { createCompacted, loaded, watch, write, writeUndecided } from './table/kit.ts'
import { valuesIn } from './transaction-kit.ts'

const { address } = await openBroker(t, { logFlush: 'os', logInternalFlush: 'os' })
/** The shortest that brokers allow. */
const sessionMs = 6000
const drained = { done: ['a', 'b'], committed: 2, members: 0, deadLetters: 0 }
const allDone = { done: ['a', 'b', 'c'], committed: 3, members: 0, deadLetters: 0 }
let scenes = 0

const sceneOf = (t: Test, way: WayName, at = address): Scene => new Scene(t, at, `${way}-${++scenes}`, way)

/** One cell for each way, all at once. */
function row (t: Test, event: string, names: readonly WayName[], cell: (t: Test, scene: Scene) => Promise<void>): void {
  t.test(event, async t => {
    t.jobs = names.length
    for (const way of names) t.test(way, async t => await cell(t, sceneOf(t, way)))
  })
}

/** Lets the handler of `b` go on a while after the event, so that whatever does not wait for it shows. */
async function releaseLater (t: Test, scene: Scene, waiting: Promise<unknown>): Promise<void> {
  t.equal(await Promise.race([waiting, sleep(200, 'waits')]), 'waits')
  scene.release()
  await waiting
}

async function finishAll (scene: Scene): Promise<void> {
  await until(
    async () => scene.done.includes('c') && (scene.way === 'reader' || await scene.committed() === 3),
    'all is done'
  )
}

t.test('stops', async t => {
  t.jobs = 3

  row(t, 'close of the client, twice: the handler finishes and sends', allWays, async (t, scene) => {
    const client = scene.connect()
    const { ended } = await scene.held(client)
    // Without a timeout, the client waits only two seconds for these.
    const options = scene.way === 'poll' || scene.way === 'reader' ? { timeout: '5m' } as const : undefined
    await releaseLater(t, scene, Promise.all([client.close(options), client.close(options)]))
    t.same(await scene.outcome(), { ...drained, committed: scene.way === 'reader' ? undefined : 2 })
    t.same(await valuesIn(address, `${scene.name}-out`), ['a', 'b'])
    await ended
    t.same(scene.errors, [])
    await t.rejects(client.producer().send({ topic: scene.name, value: 'late' }), { code: 'CLOSED' })
  })

  row(t, 'close of the consumer, twice', groupWays.filter(way => way !== 'poll'), async (t, scene) => {
    const { ended, close } = await scene.held(scene.connect())
    await releaseLater(t, scene, Promise.all([close(), close()]))
    t.same(await scene.outcome(), drained)
    await Promise.all([ended, close()])
  })

  row(
    t,
    'close of the consumer does not wait for a program that polls or reads',
    ['poll', 'reader'],
    async (t, scene) => {
      const { ended, close } = await scene.held(scene.connect())
      await Promise.all([close(), close()])
      scene.release()
      await ended
      t.same(await scene.outcome(), { ...drained, committed: scene.way === 'poll' ? 1 : undefined })
    }
  )

  row(t, 'abort', handlerWays, async (t, scene) => {
    const { ended } = await scene.held(scene.connect())
    scene.abort.abort()
    t.notOk(scene.context!.cutoff.aborted)
    await releaseLater(t, scene, ended)
    t.same(await scene.outcome(), drained)
  })

  row(t, 'close times out: the handler is abandoned, which is no failure', allWays, async (t, scene) => {
    const client = scene.connect()
    const { ended } = await scene.held(client)
    await client.close({ timeout: 50 })
    if (handlerWays.includes(scene.way)) {
      t.ok(scene.context!.cutoff.aborted)
      await ended
    }
    scene.release()
    await ended.catch(error =>
      t.match([scene.way, error.code], [/loop|reader/, 'CLOSED'], 'the send in the loop fails')
    )
    t.match(await scene.outcome(), { committed: scene.way === 'reader' ? undefined : 1, deadLetters: 0 })
    t.same(scene.done, ['a'])
  })

  row(t, 'a handler that returns at its cutoff has not finished', handlerWays, async (t, scene) => {
    scene.hold = async (_message, context) => {
      await once(context!.cutoff, 'abort')
    }
    const { ended, close } = await scene.held(scene.connect(), {}, false)
    await Promise.all([close({ timeout: 0 }), ended])
    await until(async () => await scene.members() === 0)
    t.match(await scene.outcome(), { done: ['a', 'b'], committed: 1, deadLetters: 0 })
  })

  for (const name of ['signal', 'abandoned']) {
    row(t, `reading ${name} stops the consumer, even if the handler catches that`, handlerWays, async (t, scene) => {
      scene.hold = async (_message, context) => {
        await scene.released
        t.throws(() => Reflect.get(context!, name), { code: 'INVALID_ARGUMENT' })
      }
      const { ended } = await scene.held(scene.connect(), {}, false)
      scene.release()
      await t.rejects(ended, { code: 'INVALID_ARGUMENT', message: `has no ${name}; use cutoff` })
      await until(async () => await scene.members() === 0)
      t.match(await scene.outcome(), { done: ['a', 'b'], committed: 1, deadLetters: 0 })
      t.same(scene.errors, [])
    })
  }

  row(t, 'a handler that throws during a stop has not failed', handlerWays, async (t, scene) => {
    scene.hold = async () => {
      await scene.released
      throw new Error('stopped')
    }
    const { ended, close } = await scene.held(scene.connect())
    await Promise.all([close(), scene.release()])
    await ended
    t.same(await scene.outcome(), { ...drained, done: ['a'], committed: 1 })
  })
})

t.test('waits', async t => {
  t.jobs = 12

  row(t, 'close awaited within the handler', groupWays.filter(way => way !== 'poll'), async (t, scene) => {
    const client = scene.connect()
    scene.hold = async () => await client.close()
    await scene.fill()
    await scene.start(client).ended
    t.same(await scene.outcome(), drained)
  })

  row(t, 'close awaited by the program that polls or reads', ['poll', 'reader'], async (t, scene) => {
    const client = scene.connect()
    scene.hold = async () => await client.close()
    await scene.fill()
    await scene.start(client, {}, false).ended
    t.same(await scene.outcome(), { ...drained, committed: scene.way === 'poll' ? 1 : undefined })
  })

  t.test('a reader within a handler is not cut short by close', async t => {
    const scene = sceneOf(t, 'forEach')
    const client = scene.connect()
    const read: string[] = []
    scene.hold = async () => {
      await scene.released
      for await (const { value } of client.reader({ topic: scene.name })) if (read.push(String(value)) === 3) break
    }
    await scene.held(client)
    await Promise.all([client.close(), scene.release()])
    t.same([read, await scene.outcome()], [['a', 'b', 'c'], drained])
  })

  t.test('dead letters: calls wait for brokers until their timeout or signal', async t => {
    const { proxy } = await openProxiedBroker(t)
    const scene = sceneOf(t, 'retrying', proxy.address)
    const of = (timeoutMs: number): DeadLetters =>
      scene.connect({ timeout: timeoutMs }).deadLetters({ group: 'g', topic: 'orders', retry: { maxRetries: 0 } })
    await of(600_000).handleFailedMessage({ topic: 'orders', partition: 0, offset: 0, value: 'a' }, new Error('no'))
    proxy.goSilent()
    await t.rejects(of(300).show('0-0'), { code: 'TIMEOUT' })
    await t.rejects(of(600_000).drop({ all: true }, { signal: AbortSignal.timeout(50) }), { name: 'TimeoutError' })
    proxy.goAway()
    const redriven = of(600_000).redrive({ all: true })
    await t.rejects(of(300).show('0-0'), { name: 'ConnectionError' })
    proxy.recover()
    t.equal(await redriven, 1)
  })

  row(t, 'rebalance, and a handler that outlasts the session: the group waits', groupWays, async (t, scene) => {
    const clients = [scene.connect(), scene.connect()] as const
    const first = await scene.held(clients[0], { sessionTimeout: sessionMs })
    const second = scene.start(clients[1], { sessionTimeout: sessionMs })
    await until(async () => await scene.members() === 2)
    await sleep(sessionMs + 2000)
    t.same(scene.begun, ['a', 'b'])
    scene.release()
    await finishAll(scene)
    await Promise.all([first.close(), second.close(), first.ended, second.ended])
    t.same(await scene.outcome(), allDone)
    t.same(scene.errors, [])
  })

  const revoking = handlerWays.filter(way => way !== 'share' && way !== 'incremental')
  row(t, 'rebalance, and a handler that outlasts it: reported, and no failure', revoking, async (t, scene) => {
    scene.hold = async (_message, context) => {
      scene.hold = async () => {}
      await once(context!.cutoff, 'abort')
      throw new Error('abandoned')
    }
    const options = { sessionTimeout: sessionMs, rebalanceTimeout: '3s' } as const
    const first = await scene.held(scene.connect(), options)
    const second = scene.start(scene.connect(), options)
    await finishAll(scene)
    await until(
      () => scene.errors.some(({ message }) => /has rebalanced without this consumer/.test(message)),
      'it is reported'
    )
    await Promise.all([first.close(), second.close(), first.ended, second.ended])
    t.same(await scene.outcome(), allDone)
  })

  for (const outage of ['goAway', 'goSilent'] as const) {
    t.test(`${outage}: reported and waited out, and finished work is committed afterwards`, async t => {
      const { proxy } = await openProxiedBroker(t, { logFlush: 'os', logInternalFlush: 'os' })
      const [early, late, closing] = [0, 1, 2].map(() => allWays.map(way => sceneOf(t, way, proxy.address))) as [
        Scene[],
        Scene[],
        Scene[]
      ]
      const options = { timeout: 2000 }
      const running = await Promise.all(early.map(async scene => await scene.held(scene.connect(options), {}, false)))
      await Promise.all(late.map(async scene => await scene.fill()))
      proxy[outage]()
      running.push(...late.map(scene => scene.start(scene.connect(options), {}, false)))
      for (const scene of [...early, ...late]) {
        scene.errors.length = 0
        scene.release()
      }
      await Promise.all(closing.map(async scene => {
        const client = scene.connect({ timeout: 600_000 })
        const { ended } = scene.start(client)
        await sleep(100)
        await Promise.all([client.close(), ended])
        t.same(scene.begun, [], `${scene.way} can be closed meanwhile`)
      }))
      await until(() => [...early, ...late].every(({ errors }) => errors.length > 0), 'each has reported it')
      proxy.recover()
      await Promise.all([...early, ...late].map(finishAll))
      await Promise.all(running.flatMap(({ close, ended }) => [close(), ended]))
      for (const { way, done } of late) t.same(done, allDone.done, `${way} can start meanwhile`)
      // A transaction cannot wait: it is aborted, and its handler runs again.
      for (const { way, done } of early) t.same(way === 'transactional' ? [...new Set(done)] : done, allDone.done, way)
      t.teardown(() => proxy.goAway())
    })
  }

  t.test('throwing callbacks', async t => {
    const printed = t.capture(console, 'error')
    t.jobs = groupWays.length
    for (const way of groupWays) {
      t.test(way, async t => {
        const scene = sceneOf(t, way)
        const failOnce = (text: string): () => Promise<void> => {
          let calls = 0
          return async () => {
            if (++calls === 1) throw new Error(text)
          }
        }
        scene.hold = handlerWays.includes(way) ? failOnce('handler') : async () => {}
        const onError = async (error: unknown): Promise<void> => {
          scene.errors.push(error)
          throw new Error(`onError of ${way}`)
        }
        await scene.fill()
        const { ended, close } = scene.start(scene.connect(), {
          retries: 1,
          onError,
          onAssigned: failOnce('onAssigned'),
          onRevoked: failOnce('onRevoked')
        })
        await finishAll(scene)
        await Promise.all([close(), ended])
        t.same(await scene.outcome(), allDone)
        const isReported = handlerWays.includes(way) && way !== 'retrying'
        const expected = way === 'share' ? ['handler'] : ['onAssigned', ...isReported ? ['handler'] : [], 'onRevoked']
        t.same(scene.errors.map(({ message }) => message), expected)
        t.ok(printed.calls.some(({ args }) => (args[1] as Error).message === `onError of ${way}`))
      })
    }
  })
})

t.test('tables', async t => {
  /** A scene whose topic is compacted. Its messages have their value as their key. */
  async function tableScene (t: Test, at = address): Promise<Scene> {
    const scene = sceneOf(t, 'forEach', at)
    await createCompacted(scene.observer, scene.name)
    await write(scene.observer, scene.name, { a: 'a', b: 'b', c: 'c' })
    return scene
  }

  for (const closed of ['client', 'table'] as const) {
    t.test(`close of the ${closed}, twice: writes finish, and a load does not`, async t => {
      const scene = await tableScene(t)
      const client = scene.connect()
      const { table, errors } = await loaded(client, scene.name)
      const end = await writeUndecided(scene.observer, scene.name, 'open')
      const loading = watch(client, scene.name).table
      const ready = t.rejects(loading.ready(), { code: 'CLOSED' })
      const calls = Promise.all([table.set('d', 'd'), table.catchUp()])
      const closing = Promise.all(
        (closed === 'client' ? [client, client] : [table, table, loading]).map(c => c.close())
      )
      await ready
      t.equal(await Promise.race([calls, sleep(200, 'waits')]), 'waits')
      await end('abort')
      await Promise.all([calls, closing])
      t.throws(() => table.get('a'), { code: 'CLOSED' })
      for (const call of [table.set('e', 'e'), table.ready(), table.catchUp()]) {
        await t.rejects(call, { code: 'CLOSED' })
      }
      t.same(errors, [])
    })

    t.test(`close of the ${closed} times out: a stored write says so`, async t => {
      const scene = await tableScene(t)
      const client = scene.connect()
      const { table } = await loaded(client, scene.name)
      const end = await writeUndecided(scene.observer, scene.name, 'open')
      const failed = t.rejects(table.set('d', 'd'), { code: 'NOT_APPLIED', cause: { code: 'CLOSED' } })
      await until(async () => (await valuesIn(address, scene.name, 'read-uncommitted')).includes('d'))
      await client.producer().flush()
      await (closed === 'client' ? client : table).close({ timeout: 50 })
      await failed
      await end('abort')
    })
  }

  t.test('a handler can use a table while the client closes', async t => {
    const scene = await tableScene(t)
    const client = scene.connect()
    const { table } = await loaded(client, scene.name)
    scene.hold = async () => {
      await scene.released
      await Promise.all([table.ready(), table.catchUp(), table.set('d', 'd')])
      t.equal(table.get('d'), 'd')
    }
    scene.start(client)
    await until(() => scene.begun.includes('b'))
    await Promise.all([client.close(), scene.release()])
    t.same(await scene.outcome(), drained)
  })

  t.test('outages: reported and waited out; reads continue, and calls time out', async t => {
    t.jobs = 2
    for (const outage of ['goAway', 'goSilent'] as const) {
      t.test(outage, async t => {
        const { proxy } = await openProxiedBroker(t)
        const scene = await tableScene(t, proxy.address)
        const early = await loaded(scene.connect({ timeout: 1000 }), scene.name)
        proxy[outage]()
        const late = watch(scene.connect({ timeout: 1000 }), scene.name)
        const ready = late.table.ready()
        await Promise.all([
          t.rejects(early.table.catchUp(), { name: 'ConnectionError' }),
          // The outcome is known if the write got no connection.
          t.rejects(early.table.set('a', 'a'), { code: /^(OUTCOME_UNKNOWN|TIMEOUT|ENDED|ECONNRESET|EPIPE)$/ })
        ])
        await until(() => early.errors.length > 0 && late.errors.length > 0, 'both have reported it')
        t.equal(early.table.get('a'), 'a')
        proxy.recover()
        await ready
        await write(scene.observer, scene.name, { d: 'd' })
        await until(() => early.table.has('d') && late.table.has('d'))
      })
    }
  })

  t.test('listeners that throw, hang or compute stop neither the table nor the event loop', async t => {
    const scene = await tableScene(t)
    const turnsSeen = new Set<number>()
    let turns = 0
    const { table, errors } = await loaded(scene.observer, scene.name, {
      onChange: ({ key }) => {
        turnsSeen.add(turns)
        setImmediate(() => turns++)
        blockEventLoop(15)
        if (key === 'a') throw new Error('thrown')
        return key === 'b' ? Promise.reject(new Error('rejected')) : new Promise(() => {})
      }
    })
    await Promise.all(['a', 'b', 'c'].map(async key => await table.delete(key)))
    t.same([table.size, turnsSeen.size], [0, 6])
    t.same(errors.map(({ message }) => message), ['thrown', 'rejected', 'thrown', 'rejected'])
  })
})

t.test('a backlog of handlers that compute: the event loop turns between them', async t => {
  for (const way of allWays) {
    const scene = sceneOf(t, way)
    await scene.fill(numbers(6).map(() => 'b'))
    const turnsSeen = new Set<number>()
    let turns = 0
    scene.hold = async () => {
      turnsSeen.add(turns)
      setImmediate(() => turns++)
      blockEventLoop(15)
    }
    // The modes that deliver whole batches can yield to the event loop only between batches.
    const maxMessages = ['run', 'poll', 'transactional'].includes(way) ? 1 : 1000
    const { ended, close } = scene.start(scene.connect(), { maxMessages }, false)
    await until(() => scene.done.length === 6)
    await Promise.all([close(), ended])
    t.equal(turnsSeen.size, 6, way)
  }
})

t.test('an event loop that is blocked for longer than the session: reported, and the message comes again', async t => {
  // A broker in memory would be blocked too, and might read a heartbeat before it ends that session.
  const own = await openBroker(t, { dataDir: await temporaryFolder(t), threads: 1, logInternalFlush: 'os' })
  const all = allWays.map(way => sceneOf(t, way, own.address))
  const codes: Partial<Record<WayName, RegExp>> = {
    share: /INVALID_RECORD_STATE/,
    incremental: /TIMEOUT|UNKNOWN_MEMBER_ID/
  }
  const running = await Promise.all(
    all.map(async scene => await scene.held(scene.connect(), { sessionTimeout: sessionMs }, false))
  )
  blockEventLoop(sessionMs + 4000)
  await Promise.all(all.map(async (scene, i) => {
    if (scene.way !== 'reader') {
      const lost = codes[scene.way] ?? /UNKNOWN_MEMBER_ID/
      await until(() => scene.errors.some(({ code }) => lost.test(code)), 'it is reported')
    }
    scene.release()
    await finishAll(scene)
    await Promise.all([running[i]!.close(), running[i]!.ended])
    // With KIP-848 the consumer stops by its own clock. The broker may still accept the commit.
    // A share group counts a late accept, unless it has delivered the message again.
    if (scene.way === 'incremental' || scene.way === 'share') t.match(scene.begun.join(''), /^abb?c$/)
    else t.same(scene.begun, scene.way === 'reader' ? ['a', 'b', 'c'] : ['a', 'b', 'b', 'c'], scene.way)
    t.equal(await scene.deadLetters(), 0)
  }))
})
