/** Transactions of the client, before a broker that runs: all that a program may try with them. */
import t, { type Test } from 'tap'
import {
  type Broker,
  type Producer,
  type ProducerOptions,
  RingMQ,
  RingMQError,
  type Transaction
} from '../../../src/index.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { Connection } from '../../../src/client/cluster/connection.ts'
import { ConnectionError } from '../../../src/client/errors/connection-error.ts'
import { openBroker, openClient } from '../../broker/kit.ts'
import { createTopic } from '../../broker/requests.ts'
import { until } from '../../support/until.ts'
import { offerVersion1, valuesIn } from '../transaction-kit.ts'

interface Opened {
  readonly broker: Broker
  readonly client: RingMQ
  readonly producer: Producer
}

function connect (t: Test, broker: Broker): RingMQ {
  const client = new RingMQ({ brokers: [broker.address] })
  t.teardown(async () => await client.close())
  return client
}

async function open (t: Test, options: Partial<ProducerOptions> = {}): Promise<Opened> {
  const broker = await openBroker(t)
  const client = connect(t, broker)
  return { broker, client, producer: client.producer({ transactionalId: 'shop-1', ...options }) }
}

const send = (topic: string, value: string) => async (tx: Transaction): Promise<void> => {
  await tx.send({ topic, value })
}

for (const version of [2, 1]) {
  t.test(`version ${version}`, async t => {
    if (version === 1) offerVersion1(t)

    t.test('several topics get all or nothing', async t => {
      const { broker, producer } = await open(t)
      await createTopic(await openClient(t, broker), 'orders', 3)
      const sent = await producer.transaction(async tx => {
        const first = await tx.send({ topic: 'payments', value: '20' })
        for (let i = 0; i < 1000; i++) {
          tx.send({ topic: 'orders', key: String(i % 7), value: `${i}`, headers: { source: 'web' } })
        }
        t.same(await valuesIn(broker.address, 'payments'), [], 'nobody sees it yet')
        t.same(await valuesIn(broker.address, 'payments', 'read-uncommitted'), ['20'])
        return first
      })
      t.match(sent, { topic: 'payments', partition: 0, offset: 0 })
      t.same(await valuesIn(broker.address, 'payments'), ['20'])
      const orders = await valuesIn(broker.address, 'orders')
      t.equal(orders.length, 1000)
      for (let key = 0; key < 7; key++) {
        const ofKey = orders.map(Number).filter(order => order % 7 === key)
        t.same(ofKey, ofKey.toSorted((a, b) => a - b), 'in order')
      }
    })

    t.test('an error in the work aborts, and the next transaction goes on', async t => {
      const { broker, producer } = await open(t)
      await producer.transaction(send('orders', 'a'))
      await t.rejects(
        producer.transaction(async tx => {
          await tx.send({ topic: 'orders', value: 'b' })
          tx.send({ topic: 'orders', value: 'c' })
          throw new RangeError('out of lamps')
        }),
        { name: 'RangeError', message: 'out of lamps' }
      )
      await producer.transaction(send('orders', 'd'))
      t.same(await valuesIn(broker.address, 'orders'), ['a', 'd'])
    })

    t.test('work that fails with the unknown outcome of another call is aborted too', async t => {
      const { broker, producer } = await open(t)
      const failure = new RingMQError('OUTCOME_UNKNOWN', 'a message of another producer may be stored or not')
      await t.rejects(
        producer.transaction(async tx => {
          await tx.send({ topic: 'orders', value: 'a' })
          throw failure
        }),
        failure
      )
      await producer.transaction(send('orders', 'b'))
      t.same(await valuesIn(broker.address, 'orders'), ['b'])
    })

    t.test('a batch that is stored and then rejected on its retry does not hide the next one', async t => {
      const { broker, producer } = await open(t)
      await producer.transaction(send('orders', 'a'))
      const errorCodes = [ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.MESSAGE_TOO_LARGE]
      const { request: original } = Connection.prototype
      Connection.prototype.request = async function (api, version, request) {
        const response: any = await original.call(this, api, version, request)
        if (api.name === 'produce') response.topics[0].partitions[0].errorCode = errorCodes.shift()
        if (errorCodes.length === 0) Connection.prototype.request = original
        return response
      }
      await t.rejects(producer.transaction(send('orders', 'b')), { code: 'MESSAGE_TOO_LARGE' })
      await producer.transaction(send('orders', 'c'))
      t.same(await valuesIn(broker.address, 'orders'), ['a', 'c'])
    })

    t.test('work that never ends is aborted', async t => {
      const { broker, producer } = await open(t, { timeout: '300ms' })
      let late: Transaction | undefined
      await t.rejects(
        producer.transaction(async tx => {
          late = tx
          await tx.send({ topic: 'orders', value: 'a' })
          await new Promise(() => {})
        }),
        { code: 'TRANSACTION_TIMEOUT' }
      )
      t.ok(late!.signal.aborted)
      await t.rejects(late!.send({ topic: 'orders', value: 'b' }), { code: 'TRANSACTION_TIMEOUT' })
      // On a busy machine others take too long as well.
      await until(
        async () => await producer.transaction(send('orders', 'c')).then(() => true, () => false),
        'the next one is committed'
      )
      t.same(await valuesIn(broker.address, 'orders'), ['c'])
    })

    t.test('of two producers with one id the later one goes on', async t => {
      const { broker, producer } = await open(t)
      await producer.transaction(send('orders', 'a'))
      const other = connect(t, broker).producer({ transactionalId: 'shop-1' })
      const replaced = producer.transaction(async tx => {
        await tx.send({ topic: 'orders', value: 'b' })
        await other.transaction(send('orders', 'c'))
        await tx.send({ topic: 'orders', value: 'd' })
      })
      await t.rejects(replaced, {
        code: 'PRODUCER_FENCED',
        message: /another producer with the transactional id "shop-1" has started since/
      })
      await t.rejects(producer.transaction(send('orders', 'e')), { code: 'PRODUCER_FENCED' }, 'it stays so')
      await other.transaction(send('orders', 'f'))
      t.same(await valuesIn(broker.address, 'orders'), ['a', 'c', 'f'])
    })

    t.test('offsets of a group are committed with it', async t => {
      const { client, broker, producer } = await open(t)
      await producer.transaction(async tx => {
        for (const value of ['a', 'b', 'c']) tx.send({ topic: 'orders', value })
      })
      const store = async (offset: number, fails: boolean): Promise<void> =>
        await producer.transaction(async tx => {
          await tx.send({ topic: 'invoices', value: String(offset) })
          await tx.sendOffsets('billing', [{ topic: 'orders', partition: 0, offset }])
          if (fails) throw new Error('no')
        })
      const next = async (): Promise<string> => {
        const stop = new AbortController()
        let value = ''
        await client.consumer({ group: 'billing', topics: ['orders'] }).run(messages => {
          value ||= String(messages[0]!.value)
          stop.abort()
          throw new Error('not committed')
        }, { signal: stop.signal })
        return value
      }
      await store(1, false)
      t.equal(await next(), 'b')
      await t.rejects(store(2, true), { message: 'no' })
      t.equal(await next(), 'b')
      t.same(await valuesIn(broker.address, 'invoices'), ['1'])
    })

    t.test('what fails within the transaction fails all of it', async t => {
      const { broker, producer } = await open(t)
      await t.rejects(
        producer.transaction(tx => {
          tx.send({ topic: 'orders', value: 'a' })
          tx.send({ topic: 'orders', value: 7 as never })
        }),
        { code: 'INVALID_ARGUMENT', message: /^value: 7 is not allowed/ }
      )
      await t.rejects(
        producer.transaction(async tx => {
          await tx.send({ topic: 'orders', value: 'x'.repeat(2_000_000) }).catch(() => {})
          await tx.send({ topic: 'orders', value: 'b' }).catch(() => {})
        }),
        { code: 'MESSAGE_TOO_LARGE' }
      )
      await t.rejects(
        producer.transaction(async tx =>
          await tx.sendOffsets({ group: 'billing', memberId: 'nobody', generation: 3 }, [{
            topic: 'orders',
            partition: 0,
            offset: 1
          }])
        ),
        { code: /UNKNOWN_MEMBER_ID|ILLEGAL_GENERATION/ }
      )
      t.same(await valuesIn(broker.address, 'orders'), [])
    })
  })
}

t.test('an empty transaction costs nothing', async t => {
  const { producer } = await open(t)
  t.equal(await producer.transaction(() => 17), 17)
  t.equal(
    await producer.transaction(async tx => {
      await tx.sendOffsets('billing', [])
    }),
    undefined
  )
  await t.rejects(
    producer.transaction(() => {
      throw new Error('no')
    }),
    { message: 'no' }
  )
})

t.test('transactions of a producer come one after the other', async t => {
  const { broker, client, producer } = await open(t)
  t.equal(client.producer({ transactionalId: 'shop-1' }), producer)
  t.throws(() => client.producer({ transactionalId: 'shop-1', timeout: '1s' }), { code: 'INVALID_ARGUMENT' })
  let isOpen = false
  await Promise.all(['a', 'b', 'c'].map(async value =>
    await producer.transaction(async tx => {
      t.notOk(isOpen)
      isOpen = true
      await tx.send({ topic: 'orders', value })
      isOpen = false
    })
  ))
  t.same(await valuesIn(broker.address, 'orders'), ['a', 'b', 'c'])
  await t.rejects(producer.transaction(async () => await producer.transaction(send('orders', 'd'))), {
    code: 'INVALID_ARGUMENT',
    message: /wait for itself/
  })
  await producer.transaction(send('orders', 'e'))
})

t.test('a signal aborts a transaction, and one that waits for its turn', async t => {
  const { broker, producer } = await open(t)
  const stop = new AbortController()
  const first = producer.transaction(async tx => {
    await tx.send({ topic: 'orders', value: 'a' })
    stop.abort(new Error('enough'))
    await new Promise(() => {})
  }, { signal: stop.signal })
  const second = producer.transaction(send('orders', 'b'), { signal: stop.signal })
  await Promise.all([first, second].map(async aborted => await t.rejects(aborted, { message: 'enough' })))
  await producer.transaction(send('orders', 'c'))
  t.same(await valuesIn(broker.address, 'orders'), ['c'])
})

t.test('a client that is closed finishes its transaction and begins no other', async t => {
  const { broker, client, producer } = await open(t)
  let closed: Promise<void> | undefined
  await producer.transaction(async tx => {
    await tx.send({ topic: 'orders', value: 'a' })
    closed = client.close()
    await tx.send({ topic: 'orders', value: 'b' })
  })
  await closed
  t.same(await valuesIn(broker.address, 'orders'), ['a', 'b'])
  await t.rejects(producer.transaction(send('orders', 'c')), { code: 'CLOSED' })
  await t.rejects(client.producer({ transactionalId: 'other' }).transaction(send('orders', 'c')), { code: 'CLOSED' })
})

t.test('a commit without an answer, when another producer has taken over since', async t => {
  for (const isDone of [true, false]) {
    const { broker, producer } = await open(t)
    const other = connect(t, broker).producer({ transactionalId: 'shop-1' })
    const { request: original } = Connection.prototype
    Connection.prototype.request = async function (api, version, request) {
      if (api.name !== 'endTxn') return await original.call(this, api, version, request) as never
      Connection.prototype.request = original
      if (isDone) await this.request(api, version, request)
      await other.transaction(send('orders', 'b'))
      throw new ConnectionError(this.address, 'ENDED')
    }
    const committed = producer.transaction(send('orders', 'a'))
    if (isDone) await committed
    else await t.rejects(committed, { code: 'PRODUCER_FENCED' })
    t.same(await valuesIn(broker.address, 'orders'), isDone ? ['a', 'b'] : ['b'])
    await t.rejects(producer.transaction(send('orders', 'c')), { code: 'PRODUCER_FENCED' })
  }
})

t.test('offsets of a topic or partition that does not exist are refused by name', async t => {
  const { broker, producer } = await open(t)
  await createTopic(await openClient(t, broker), 'orders')
  for (
    const [topic, partition, message] of [
      ['others', 0, 'there is no topic others'],
      ['orders', 7, 'topic orders has no partition 7']
    ] as const
  ) {
    await t.rejects(
      producer.transaction(async tx => await tx.sendOffsets('billing', [{ topic, partition, offset: 1 }])),
      { code: 'UNKNOWN_TOPIC_OR_PARTITION', canRetry: false, message }
    )
  }
})

t.test('offsets are sent again when the broker calls a topic unknown that exists', async t => {
  offerVersion1(t)
  const { broker, producer } = await open(t)
  await createTopic(await openClient(t, broker), 'orders')
  const { request: original } = Connection.prototype
  let rejections = 0
  Connection.prototype.request = async function (api, version, request) {
    // More often than a topic that is missing is asked about.
    if (api.name !== 'txnOffsetCommit' || rejections === 15) {
      return await original.call(this, api, version, request) as never
    }
    rejections++
    return {
      topics: [{ name: 'orders', partitions: [{ index: 0, errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION }] }]
    } as never
  }
  t.teardown(() => {
    Connection.prototype.request = original
  })
  await producer.transaction(async tx =>
    await tx.sendOffsets('billing', [{ topic: 'orders', partition: 0, offset: 1 }])
  )
  t.equal(rejections, 15)
})

t.test('what comes after the end is an error', async t => {
  const { producer } = await open(t)
  let late: Transaction | undefined
  await producer.transaction(async tx => {
    late = tx
    await tx.send({ topic: 'orders', value: 'a' })
  })
  await t.rejects(late!.send({ topic: 'orders', value: 'b' }), { code: 'TRANSACTION_ENDED' })
})

t.test('wrong values are refused in words', async t => {
  const client = new RingMQ({ brokers: ['127.0.0.1:1'], timeout: 100 })
  t.teardown(async () => await client.close())
  for (const options of [
    { transactionalId: '' },
    { transactionalId: 'x', timeout: 'long' },
    { transactionalId: 'x', timeOut: 5 }
  ] as any[]) {
    t.throws(() => client.producer(options), { name: 'RingMQError', code: 'INVALID_ARGUMENT' })
  }
  const producer = client.producer({ transactionalId: 'x' })
  await t.rejects(producer.transaction(undefined as never), { code: 'INVALID_ARGUMENT' })
  await t.rejects(producer.transaction(() => {}, { timeout: 5 } as never), { code: 'INVALID_ARGUMENT' })
  await t.rejects(producer.transaction(() => t.fail('nothing can be sent')), { code: 'ECONNREFUSED' })
})

t.test('brokers bound how long a transaction may take', async t => {
  const { client, producer } = await open(t, { timeout: '1d' })
  await t.rejects(producer.transaction(send('orders', 'a')), {
    code: 'INVALID_TRANSACTION_TIMEOUT',
    message: 'timeout: the brokers allow no transactions of 86400000 ms; their limit is transaction.max_timeout_ms'
  })
  for (const timeout of [0, 2 ** 31]) {
    t.throws(() => client.producer({ timeout }), {
      code: 'INVALID_ARGUMENT',
      message: /'15m'; from 1 ms to the brokers' limit, which is an hour by default$/
    })
  }
})
