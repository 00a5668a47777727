/**
 * What a beanstalkd client can do, and what it is answered: by beanstalkd 1.12 as by RingMQ. Each check has connections
 * and tubes of its own, so they can run at the same time.
 */
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { until } from '../../../support/until.ts'
import { Rejection } from '../client-process.ts'
import { type Ability, base64, Connection, type Job, type JobClient } from './connection.ts'

export interface Scene {
  /** Opens a connection that uses and watches the tube of the check. */
  readonly connect: () => Promise<Connection>
  readonly tube: string
  readonly can: (ability: Ability) => boolean
}

const jobsMany = 1_000
const workersMany = 10

export const jobChecks: Readonly<Record<string, (scene: Scene) => Promise<void>>> = {
  async 'a job in all its states' ({ connect }) {
    const client = await connect()
    const other = await connect()
    const id = await client.put('hello', { priority: 5, delay: 100, ttr: 50 })
    const job = [id, base64('hello')]
    const is = async (state: string, more: Record<string, string> = {}): Promise<void> => {
      assert.partialDeepStrictEqual(await client.stats('stats-job', id), { id: String(id), state, ttr: '50', ...more })
      assert.deepEqual(await other.ask('peek', id), job)
      for (const each of ['ready', 'delayed', 'buried']) {
        if (each === state) assert.deepEqual(await client.ask(`peek-${each}`), job)
        else await rejects('NOT_FOUND', client.ask(`peek-${each}`))
      }
    }
    await is('delayed', { pri: '5', delay: '100' })
    await rejects('TIMED_OUT', client.reserve())
    await client.ask('kick-job', id)
    await is('ready', { kicks: '1' })
    assert.deepEqual(await client.ask('reserve'), job)
    await is('reserved', { reserves: '1' })
    await client.ask('touch', id)
    for (const command of ['touch', 'delete', 'reserve-job', 'kick-job']) {
      await rejects('NOT_FOUND', other.ask(command, id))
    }
    await client.ask('release', id, 6, 100)
    await is('delayed', { pri: '6', releases: '1' })
    assert.equal(await client.ask('kick', 10), 1)
    assert.deepEqual(await client.ask('reserve-job', id), job)
    await client.ask('bury', id, 7)
    await is('buried', { pri: '7', buries: '1' })
    assert.equal(await client.ask('kick', 10), 1)
    assert.equal(await client.ask('kick', 10), 0)
    await is('ready', { kicks: '3', reserves: '2', timeouts: '0' })
    await client.ask('delete', id)
    for (const command of ['delete', 'peek', 'touch', 'kick-job', 'stats-job', 'reserve-job']) {
      await rejects('NOT_FOUND', client.ask(command, id))
    }
    await rejects('NOT_FOUND', client.ask('release', id, 0, 0))
    await rejects('NOT_FOUND', client.ask('bury', id, 0))
  },

  async 'delays end' ({ connect }) {
    const client = await connect()
    const id = await client.put('later', { delay: 1 })
    assert.deepEqual(await client.reserve(60), [id, base64('later')])
    await client.ask('release', id, 0, 1)
    assert.deepEqual(await client.reserve(60), [id, base64('later')])
    await client.ask('delete', id)
  },

  async 'priorities count over several tubes' ({ connect, tube }) {
    const client = await connect()
    const jobs = [await client.put('third', { priority: 10 }), await client.put('second', { priority: 5 })]
    await client.ask('use', `${tube}-more`)
    jobs.push(await client.put('first', { priority: 1 }), await client.put('last', { priority: 4_294_967_295 }))
    assert.equal(await client.ask('watch', `${tube}-more`), 2)
    assert.equal(await client.ask('watch', `${tube}-more`), 2)
    for (const body of ['first', 'second', 'third', 'last']) assert.equal((await client.reserve())[1], base64(body))
    for (const id of jobs) await client.ask('delete', id)
  },

  async tubes ({ connect, tube, can }) {
    const client = await connect()
    const id = await client.put('here')
    assert.ok((await client.ask('list-tubes') as string[]).includes(tube))
    assert.partialDeepStrictEqual(await client.stats('stats-tube', tube), {
      name: tube,
      'current-jobs-urgent': '1',
      'current-jobs-ready': '1',
      'total-jobs': '1',
      'current-using': '1',
      'current-waiting': '0'
    })
    await rejects('NOT_FOUND', client.stats('stats-tube', `${tube}-missing`))
    if (can('own tubes')) {
      assert.equal(await client.ask('list-tube-used'), tube)
      assert.equal(await client.ask('watch', `${tube}-more`), 2)
      assert.deepEqual((await client.ask('list-tubes-watched') as string[]).toSorted(), [tube, `${tube}-more`])
      assert.equal(await client.ask('ignore', tube), 1)
      await rejects('NOT_IGNORED', client.ask('ignore', `${tube}-more`))
      await rejects('TIMED_OUT', client.reserve())
      await client.ask('watch', tube)
    }
    if (can('pause-tube')) {
      await rejects('NOT_FOUND', client.ask('pause-tube', `${tube}-missing`, 1))
      await client.ask('pause-tube', tube, 100)
      assert.partialDeepStrictEqual(await client.stats('stats-tube', tube), { pause: '100', 'cmd-pause-tube': '1' })
      await rejects('TIMED_OUT', client.reserve())
      await client.ask('pause-tube', tube, 1)
    }
    assert.equal((await client.reserve(60))[0], id)
    await client.ask('delete', id)
  },

  async bodies ({ connect, can }) {
    const client = await connect()
    const bytesMax = Number((await client.stats('stats'))['max-job-size'])
    const everyByte = Buffer.from(Array.from({ length: 256 }, (_, byte) => byte))
    const bodies = ['zażółć gęślą jaźń 👩‍🚀', '\r\n', 'a\r\nDELETED\r\n', 'x'.repeat(bytesMax)]
    if (can('empty bodies')) bodies.push('')
    for (const body of [...bodies, ...can('binary bodies') ? [everyByte] : []]) {
      const job = [await client.put(body), base64(body)]
      assert.deepEqual(await client.ask('peek-ready'), job)
      assert.deepEqual(await client.reserve(), job)
      await client.ask('delete', job[0]!)
    }
    await rejects('JOB_TOO_BIG', client.put('x'.repeat(bytesMax + 1)))
    await rejects('TIMED_OUT', client.reserve())
  },

  async 'the time to run ends' ({ connect }) {
    const slow = await connect()
    const other = await connect()
    const id = await slow.put('slow', { ttr: 5 })
    await slow.reserve()
    await rejects('DEADLINE_SOON', slow.ask('reserve'))
    assert.equal((await other.reserve(60))[0], id)
    await rejects('NOT_FOUND', slow.ask('delete', id))
    await other.ask('delete', id)

    const late = await slow.put('late', { ttr: 1 })
    await slow.reserve()
    await until(async () => (await other.stats('stats-job', late)).state === 'ready')
    assert.partialDeepStrictEqual(await other.stats('stats-job', late), { timeouts: '1', reserves: '1' })
    // Nobody else has it.
    await slow.ask('delete', late)
  },

  async 'two workers share a tube' ({ connect, tube }) {
    const workers = [await connect(), await connect()]
    const producer = await connect()
    const reserved = workers.map(async worker => await worker.ask('reserve'))
    await producer.put('one')
    await producer.put('two')
    const jobs = await Promise.all(reserved) as Array<[number, string]>
    assert.deepEqual(jobs.map(([, body]) => body).sort(), [base64('one'), base64('two')])
    // The jobs of a worker that leaves are there for others.
    await workers[0]!.close()
    assert.deepEqual(await producer.reserve(60), jobs[0])
    await producer.ask('delete', jobs[0]![0])
    await workers[1]!.ask('delete', jobs[1]![0])
    assert.partialDeepStrictEqual(await producer.stats('stats-tube', tube), {
      'total-jobs': '2',
      'cmd-delete': '2',
      'current-jobs-reserved': '0'
    })
  },

  async [`${workersMany} workers do ${jobsMany} jobs, each once`] ({ connect }) {
    const workers = await Promise.all(Array.from({ length: workersMany }, connect))
    const done: number[] = []
    const all = Promise.all(workers.map(async worker => {
      for (;;) {
        const [id, body] = await worker.ask('reserve') as Job
        await worker.ask('delete', id)
        if (body === base64('stop')) return
        done.push(id)
      }
    }))
    const producer = await connect()
    const put: number[] = []
    while (put.length < jobsMany) put.push(await producer.put(`job ${put.length}`))
    for (let i = 0; i < workersMany; i++) await producer.put('stop', { priority: 1 })
    await all
    assert.deepEqual(done.toSorted((a, b) => a - b), put)
  },

  async 'statistics of the server' ({ connect }) {
    const client = await connect()
    const before = await client.stats('stats')
    const id = await client.put('counted')
    const after = await client.stats('stats')
    for (const name of ['cmd-put', 'total-jobs', 'cmd-stats']) {
      assert.ok(Number(after[name]) > Number(before[name]), name)
    }
    assert.match(after.version!, /^"?\d/)
    await client.ask('delete', id)
  }
}

/** @param server  HOST:PORT */
export async function runJobCheck (
  check: (scene: Scene) => Promise<void>,
  client: JobClient,
  server: string
): Promise<void> {
  const tube = `tube-${randomUUID()}`
  const connections: Connection[] = []
  const connect = async (): Promise<Connection> => {
    const connection = new Connection(client, server)
    connections.push(connection)
    await connection.usesOnly(tube)
    return connection
  }
  try {
    await check({ connect, tube, can: ability => !client.lacks.includes(ability) })
  } finally {
    await Promise.all(connections.map(async connection => await connection.close()))
  }
}

async function rejects (word: string, call: Promise<unknown>): Promise<void> {
  const error = await call.then(
    response => new Error(`answered ${JSON.stringify(response)}, not ${word}`),
    (error: Error) => error
  )
  if (!(error instanceof Rejection && error.message === word)) throw error
}
