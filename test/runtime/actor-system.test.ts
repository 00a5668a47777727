import t, { type Test } from 'tap'
import { shareReplyMsMax } from '../../src/actors/partition/share/messages.ts'
import { assert } from '../../src/base/assert.ts'
import type { Message } from '../../src/base/effect.ts'
import type { ActorId, ThreadIndex } from '../../src/base/ids.ts'
import { bytesInFlightMax } from '../../src/net/gateway/gateway.ts'
import { peersCodecs } from '../../src/replication/replica/link-codec.ts'
import type { Actor, Outbox, Request } from '../../src/runtime/actor.ts'
import { ActorSystem } from '../../src/runtime/actors/actor-system.ts'
import { ActorState, Placement, stateOf } from '../../src/runtime/actors/placement.ts'
import { Codecs } from '../../src/runtime/codec.ts'
import { RingMesh } from '../../src/runtime/rings/ring-mesh.ts'
import type { RuntimeEvent } from '../../src/runtime/runtime-event.ts'
import type { ActorSystemOptions } from '../../src/runtime/actors/system-options.ts'
import { VirtualScheduler } from './virtual-scheduler.ts'

const id = (n: number): ActorId => n as ActorId

/** Does with each message what the test says, and remembers them all. */
class Probe implements Actor {
  readonly seen: Message[] = []
  readonly #react: (message: any, out: Outbox, now: number) => void
  closed = 0

  constructor (react: (message: any, out: Outbox, now: number) => void = () => {}) {
    this.#react = react
  }

  receive (message: Message, out: Outbox, now: number): void {
    this.seen.push(message)
    this.#react(message, out, now)
  }

  async close (): Promise<void> {
    this.closed++
  }

  kinds (): string[] {
    return this.seen.map(message => message.kind)
  }
}

interface Setup {
  system: ActorSystem
  scheduler: VirtualScheduler
  events: RuntimeEvent[]
  start: (n: number, probe: Probe) => Promise<Probe>
}

function setup (options: ActorSystemOptions = {}): Setup {
  const scheduler = new VirtualScheduler()
  const events: RuntimeEvent[] = []
  const system = new ActorSystem({ scheduler, onEvent: event => events.push(event), ...options })
  const start = async (n: number, probe: Probe): Promise<Probe> => {
    await system.start(id(n), async () => probe)
    await scheduler.settle()
    return probe
  }
  return { system, scheduler, events, start }
}

const echo = (message: Request, out: Outbox): void => {
  if (message.kind === 'ping') out.tell(message.replyTo, { kind: 'pong', correlation: message.correlation } as Message)
}

t.test('a message from outside is received, with all that follows, before tell returns', async t => {
  const { system, start } = setup()
  const last = await start(3, new Probe())
  await start(2, new Probe((message, out) => out.tell(id(3), message)))
  await start(1, new Probe((message, out) => out.tell(id(2), message)))
  system.tell(id(1), { kind: 'a' })
  t.same(last.kinds(), ['a'])
})

t.test('order per sender and receiver is kept, and receive is never entered twice', async t => {
  const { system, start } = setup()
  let depth = 0
  const receiver = await start(2, new Probe())
  await start(
    1,
    new Probe((_message, out) => {
      t.equal(++depth, 1)
      for (let i = 0; i < 5; i++) out.tell(id(2), { kind: `m${i}` })
      t.equal(receiver.seen.length, 0, 'told messages wait until receive has returned')
      depth--
    })
  )
  system.tell(id(1), { kind: 'go' })
  t.same(receiver.kinds(), ['m0', 'm1', 'm2', 'm3', 'm4'])
})

t.test('now is one value per turn', async t => {
  const { system, scheduler, start } = setup()
  const times: number[] = []
  await start(1, new Probe((_message, _out, now) => times.push(now)))
  system.tell(id(1), { kind: 'a' })
  scheduler.now += 5
  system.tell(id(1), { kind: 'b' })
  await scheduler.settle()
  system.tell(id(1), { kind: 'c' })
  t.same(times, [1000, 1000, 1005])
})

t.test('an ask is answered, and its deadline then means nothing', async t => {
  const { system, scheduler, start } = setup()
  await start(2, new Probe(echo))
  let correlation = 0
  const requester = await start(
    1,
    new Probe((message, out) => {
      if (message.kind === 'go') correlation = out.ask(id(2), { kind: 'ping' }, 100)
    })
  )
  system.tell(id(1), { kind: 'go' })
  await scheduler.advance(1000)
  t.same(requester.seen, [{ kind: 'go' }, { kind: 'pong', correlation }])
  t.equal(system.stats().openAsks, 0)
})

t.test('an ask without an answer ends at its deadline, and a later answer is dropped', async t => {
  const { system, scheduler, start } = setup()
  const slow = await start(
    2,
    new Probe((message, out) => {
      if (message.kind === 'ping') {
        out.timer(200, { kind: 'answer', replyTo: message.replyTo, correlation: message.correlation } as Message)
      }
      if (message.kind === 'answer') {
        out.tell(message.replyTo, { kind: 'pong', correlation: message.correlation } as Message)
      }
    })
  )
  let correlation = 0
  const requester = await start(
    1,
    new Probe((message, out) => {
      if (message.kind === 'go') correlation = out.ask(id(2), { kind: 'ping' }, 100)
    })
  )
  system.tell(id(1), { kind: 'go' })
  await scheduler.advance(99)
  t.equal(requester.seen.length, 1)
  await scheduler.advance(1)
  t.same(requester.seen[1], { kind: 'undeliverable', correlation, reason: 'expired' })
  await scheduler.advance(500)
  t.equal(slow.seen.length, 2)
  t.equal(requester.seen.length, 2)
})

t.test('an actor asks with other correlations than its earlier incarnations did, on this thread and on another', async t => {
  const placement = new Placement()
  const [here, there] = [0, 1].map(thread =>
    setup({ thread: thread as ThreadIndex, placement, limits: { restartFirstMs: 20 } })
  ) as [Setup, Setup]
  const requested: number[] = []
  const requester = new Probe((message, out) => {
    if (message.kind === 'ask') {
      requested.push(out.ask(id(2), { kind: 'ping' }, 100), out.ask(id(2), { kind: 'ping' }, 100))
    }
    if (message.kind === 'boom') throw new Error('boom')
  })
  await here.start(1, requester)
  here.system.tell(id(1), { kind: 'ask' })
  here.system.tell(id(1), { kind: 'boom' })
  await here.scheduler.advance(20)
  here.system.tell(id(1), { kind: 'ask' })
  await here.system.stop(id(1))
  await there.start(1, requester)
  there.system.tell(id(1), { kind: 'ask' })
  t.equal(requested.length, 6)
  t.equal(new Set(requested).size, 6)
})

t.test('a correlation does not come again while its request is open', async t => {
  const { system, start } = setup({ limits: { receivesPerTurnMax: 2 ** 21 } })
  await start(2, new Probe())
  let left = 2 ** 20
  await system.start(id(1), async () => ({
    receive: (message, out) => {
      if (message.kind === 'go') out.ask(id(2), { kind: 'ping' }, 100)
      if (left-- > 0) out.ask(id(3), { kind: 'to nobody' }, 100)
    }
  }))
  system.tell(id(1), { kind: 'go' })
  t.equal(left, -1)
  t.match(system.stats(), { openAsks: 1, crashes: 0 })
})

t.test('requests to nobody, to a starting and to a stopped actor are answered', async t => {
  const { system, scheduler, start } = setup()
  const requester = await start(
    1,
    new Probe((message, out) => {
      if (message.kind === 'go') {
        out.tell(message.to, { kind: 'ping', replyTo: out.self, correlation: message.to } as Message)
      }
    })
  )
  const go = (to: number): void => system.tell(id(1), { kind: 'go', to } as Message)
  go(50)
  let ready = (_actor: Actor): void => {}
  const started = system.start(id(51), async () =>
    await new Promise<Actor>(resolve => {
      ready = resolve
    }))
  go(51)
  ready(new Probe(echo))
  await started
  go(51)
  await system.stop(id(51))
  go(51)
  await scheduler.settle()
  t.same(requester.seen.filter(message => message.kind !== 'go'), [
    { kind: 'undeliverable', correlation: 50, reason: 'dead' },
    { kind: 'undeliverable', correlation: 51, reason: 'restarting' },
    { kind: 'pong', correlation: 51 },
    { kind: 'undeliverable', correlation: 51, reason: 'dead' }
  ])
})

t.test('a full mailbox refuses requests and takes replies', async t => {
  const { system, start } = setup({ limits: { mailboxRequestsMax: 4, mailboxMax: 16 } })
  const replies = await start(3, new Probe())
  const busy = await start(2, new Probe())
  await start(
    1,
    new Probe((_message, out) => {
      for (let i = 0; i < 6; i++) out.tell(id(2), { kind: 'ping', replyTo: id(3), correlation: i } as Message)
      out.tell(id(2), { kind: 'pong', correlation: 99 } as Message)
    })
  )
  system.tell(id(1), { kind: 'go' })
  t.equal(busy.seen.length, 5)
  t.same(replies.seen, [4, 5].map(correlation => ({ kind: 'undeliverable', correlation, reason: 'mailbox-full' })))
})

t.test('timers fire in order, can be cancelled, and are never early', async t => {
  const { system, scheduler, start } = setup()
  const probe = await start(
    1,
    new Probe((message, out) => {
      if (message.kind !== 'go') return
      out.timer(30, { kind: 'thirty' })
      const cancelled = out.timer(20, { kind: 'twenty' })
      out.timer(10, { kind: 'ten' })
      out.cancel(cancelled)
      out.cancel(cancelled)
    })
  )
  system.tell(id(1), { kind: 'go' })
  await scheduler.advance(9)
  t.same(probe.kinds(), ['go'])
  await scheduler.advance(1)
  t.same(probe.kinds(), ['go', 'ten'])
  await scheduler.advance(100)
  t.same(probe.kinds(), ['go', 'ten', 'thirty'])
})

t.test('turn-end comes once a turn, after all messages, and to the network actor last', async t => {
  const { system, scheduler, start } = setup()
  const order: string[] = []
  const ask = (name: string) => (message: Message, out: Outbox): void => {
    order.push(`${name} ${message.kind}`)
    if (message.kind === 'turn-end') { if (name === 'partition') out.tell(id(0), { kind: 'answer' }) }
    else out.turnEnd()
  }
  await start(0, new Probe(ask('network')))
  await start(1, new Probe(ask('partition')))
  system.tell(id(0), { kind: 'a' })
  system.tell(id(1), { kind: 'b' })
  system.tell(id(1), { kind: 'c' })
  t.same(order.length, 3)
  await scheduler.settle()
  t.same(order, ['network a', 'partition b', 'partition c', 'partition turn-end', 'network answer', 'network turn-end'])
})

t.test("an actor that asks for every turn's end keeps neither the network actor nor the turn from ending", async t => {
  const { system, scheduler, start } = setup({ limits: { turnEndRoundsMax: 4 } })
  let ends = 0
  let flushes = 0
  await start(
    0,
    new Probe((message, out) => {
      if (message.kind === 'turn-end') flushes++
      else out.turnEnd()
    })
  )
  await start(
    1,
    new Probe((_message, out) => {
      if (ends++ < 9) out.turnEnd()
    })
  )
  system.tell(id(0), { kind: 'a' })
  system.tell(id(1), { kind: 'b' })
  const turns = system.stats().turns
  await scheduler.settle()
  t.same({ ends, flushes, turns: system.stats().turns - turns }, { ends: 10, flushes: 1, turns: 3 })
})

t.test('effects run after receive, and what they post comes back', async t => {
  const { system, start } = setup()
  const order: string[] = []
  await start(
    1,
    new Probe((message, out) => {
      order.push(message.kind)
      if (message.kind !== 'go') return
      out.effect({
        run: post => {
          order.push('effect')
          post({ kind: 'done' })
          order.push('posted')
        }
      })
      order.push('receive ends')
    })
  )
  system.tell(id(1), { kind: 'go' })
  t.same(order, ['go', 'receive ends', 'effect', 'posted', 'done'])
})

t.test('an actor that throws comes back; its callers are told; its neighbours keep running', async t => {
  const { system, scheduler, events, start } = setup({ limits: { restartFirstMs: 20 } })
  const incarnations: Probe[] = []
  const contexts: number[] = []
  let latePost = (_message: Message): void => {}
  await system.start(id(2), async context => {
    contexts.push(context.incarnation)
    const probe = new Probe((message, out) => {
      if (message.kind === 'timed') out.timer(5, { kind: 'forgotten' })
      if (message.kind === 'write') {
        out.effect({
          run: post => {
            latePost = post
          }
        })
      }
      if (message.kind === 'boom') throw new Error('boom')
      echo(message, out)
    })
    incarnations.push(probe)
    return probe
  })
  const neighbour = await start(3, new Probe())
  const requested: number[] = []
  const requester = await start(
    1,
    new Probe((message, out) => {
      if (message.kind === 'ask') requested.push(out.ask(id(2), { kind: message.what }, 10_000))
    })
  )
  const ask = (what: string): void => system.tell(id(1), { kind: 'ask', what } as Message)
  const responses = (): Message[] => requester.seen.filter(message => message.kind !== 'ask')
  system.tell(id(2), { kind: 'timed' })
  system.tell(id(2), { kind: 'write' })
  ask('parked')
  ask('parked')
  t.same(responses(), [])
  system.tell(id(2), { kind: 'boom' })
  t.same(
    responses(),
    requested.map(correlation => ({ kind: 'undeliverable', correlation, reason: 'restarting' })),
    'who waited is told at once'
  )
  ask('ping')
  t.same(responses()[2], { kind: 'undeliverable', correlation: requested[2], reason: 'restarting' })
  system.tell(id(3), { kind: 'hello' })
  t.same(neighbour.kinds(), ['hello'])
  await scheduler.settle()
  t.equal(incarnations[0]!.closed, 1)
  t.equal(system.stateOf(id(2)), ActorState.restarting)
  await scheduler.advance(20)
  t.equal(system.stateOf(id(2)), ActorState.running)
  latePost({ kind: 'written' })
  ask('ping')
  await scheduler.advance(100)
  t.same(responses()[3], { kind: 'pong', correlation: requested[3] })
  t.same(incarnations[1]!.kinds(), ['ping'], 'timers and results of the earlier incarnation are forgotten')
  t.equal(new Set(contexts).size, 2, 'each life has a number of its own')
  t.same(events.map(event => event.kind).filter(kind => kind === 'actor-crashed'), ['actor-crashed'])
})

t.test('back-off grows, is bounded, and ends', async t => {
  const { system, scheduler, events } = setup({
    limits: { restartFirstMs: 10, restartMsMax: 40, restartAttemptsMax: 4 }
  })
  const started = system.start(id(1), async () => {
    throw new Error('no disk')
  })
  started.catch(() => {})
  await scheduler.advance(1000)
  await t.rejects(started, { message: 'no disk' })
  t.same(events.filter(event => event.kind === 'actor-crashed').map(event => event.restartMs), [10, 20, 40, 40])
  t.equal(events.at(-1)!.kind, 'actor-given-up')
  t.equal(system.stateOf(id(1)), ActorState.dead)
})

t.test('actors that tell each other without end are stopped by a limit', async t => {
  const { system, scheduler, events, start } = setup({ limits: { receivesPerTurnMax: 1000 } })
  await start(1, new Probe((message, out) => out.tell(id(2), message)))
  await start(2, new Probe((message, out) => out.tell(id(1), message)))
  system.tell(id(1), { kind: 'ball' })
  await scheduler.settle()
  t.equal(events.filter(event => event.kind === 'actor-crashed').length, 1)
})

t.test('an actor that reports its progress lets the thread show life within one message', async t => {
  const { system, scheduler, start } = setup()
  const other = await start(2, new Probe())
  await start(
    1,
    new Probe((message, out) => {
      out.tell(id(2), message)
      for (let step = 0; step < 5; step++) {
        scheduler.now += 50
        out.reportProgress()
      }
    })
  )
  const [beganAt, signs] = [scheduler.now, [] as unknown[]]
  system.onLongTurn.set('links', () => signs.push({ afterMs: scheduler.now - beganAt, received: other.seen.length }))
  system.tell(id(1), { kind: 'work' })
  t.same(signs, [{ afterMs: 100, received: 0 }, { afterMs: 200, received: 0 }])
  t.same(other.kinds(), ['work'])
})

t.test('an actor that reports progress without end is stopped by the same limit', async t => {
  const { system, scheduler, events, start } = setup({ limits: { receivesPerTurnMax: 1000 } })
  await start(
    1,
    new Probe((_, out) => {
      for (let step = 0; step < 2000; step++) out.reportProgress()
    })
  )
  system.tell(id(1), { kind: 'work' })
  await scheduler.settle()
  t.match(events.filter(event => event.kind === 'actor-crashed'), [{ error: { message: /endless work/ } }])
})

t.test('started runs before the first receive, and stop closes once', async t => {
  const { system, scheduler } = setup()
  const order: string[] = []
  await system.start(id(1), async () => ({
    started: out => {
      order.push('started')
      out.timer(10, { kind: 'tick' })
    },
    receive: message => {
      order.push(message.kind)
    },
    close: async () => {
      order.push('close')
    }
  }))
  await scheduler.advance(10)
  await system.close()
  await scheduler.advance(100)
  t.same(order, ['started', 'tick', 'close'])
})

t.test('a pause of the whole process does not make a close late', async t => {
  const { system, scheduler, events } = setup()
  const closed = Promise.withResolvers<void>()
  await system.start(id(1), async () => ({ receive: () => {}, close: async () => await closed.promise }))
  const stopped = system.stop(id(1))
  scheduler.now += 3_600_000
  await scheduler.advance(30_000)
  closed.resolve()
  await stopped
  await scheduler.advance(3_600_000)
  t.same(events.map(({ kind }) => kind), ['actor-running'])
})

t.test('a restart waits for a close that is late, and somebody hears of it', async t => {
  const { system, scheduler, events } = setup({ limits: { closeMs: 50, restartFirstMs: 20 } })
  let closeEnds = (): void => {}
  let incarnations = 0
  await system.start(id(1), async () => {
    incarnations++
    return {
      receive: () => {
        throw new Error('boom')
      },
      close: async () =>
        await new Promise<void>(resolve => {
          closeEnds = resolve
        })
    }
  })
  system.tell(id(1), { kind: 'go' })
  await scheduler.advance(1000)
  t.same(events.at(-1), { kind: 'actor-close-late', actor: 1, closeMs: 50 })
  t.equal(incarnations, 1, 'files of the first life may still be open')
  closeEnds()
  await scheduler.advance(1000)
  t.equal(incarnations, 2)
  const closed = system.close()
  closeEnds()
  await closed
})

t.test('a stop waits for a factory that still runs, and closes what it made', async t => {
  const { system } = setup()
  let made = (_actor: Actor): void => {}
  const order: string[] = []
  const started = system.start(id(1), async () =>
    await new Promise<Actor>(resolve => {
      made = resolve
    }))
  started.catch(() => order.push('start refused'))
  const stopped = system.stop(id(1)).then(() => order.push('stopped'))
  await new Promise(resolve => setImmediate(resolve))
  t.same(order, ['start refused'])
  made({
    receive: () => {},
    close: async () => {
      order.push('closed')
    }
  })
  await stopped
  t.same(order, ['start refused', 'closed', 'stopped'])
  await system.close()
})

const [here, there] = [0, 1] as [ThreadIndex, ThreadIndex]

function twoThreads (t: Test) {
  const mesh = new RingMesh({ threads: 2, ringBytes: 4096, ringFirstSequence: 0 })
  const placement = new Placement()
  const open = (thread: ThreadIndex): Setup =>
    setup({ thread, placement, words: mesh.wordsOf(thread), links: mesh.allEndsOf(thread) })
  const [near, far] = [open(here), open(there)]
  t.teardown(async () => await Promise.all([near.system.close(), far.system.close()]))
  const settle = async (): Promise<void> => {
    for (let round = 0; round < 3; round++) {
      for (const { system, scheduler } of [near, far]) {
        // Begins a turn without waiting for the doorbell.
        system.followDate()
        await scheduler.settle()
      }
    }
  }
  return { placement, near, far, settle }
}

t.test('a request gets its response if the target begins to move while the request is sent', async t => {
  const { placement, near, far, settle } = twoThreads(t)
  const client = await near.start(1, new Probe())
  const before = await far.start(2, new Probe(echo))

  // The supervisor's thread writes the table just after the sender has read it.
  placement.lookup = actor => {
    const place = Placement.prototype.lookup.call(placement, actor)
    if (actor === 2 && stateOf(place) === ActorState.running) placement.set(actor, here, ActorState.moving)
    return place
  }
  near.system.ask(id(2), { kind: 'ping', replyTo: id(1), correlation: 1 }, 60_000)
  placement.lookup = Placement.prototype.lookup
  near.system.markEnd(id(2), there)
  await Promise.all([far.system.leave(id(2)), settle()])
  await settle()
  const after = await near.start(2, new Probe(echo))
  await settle()

  t.same([...before.kinds(), ...after.kinds()], ['ping'])
  t.same(client.kinds(), ['pong'])
})

/** Actor 2 leaves the thread of its client, which then sends it a request. */
async function heldRequest (t: Test) {
  const threads = twoThreads(t)
  const { placement, near, far, settle } = threads
  const client = await near.start(1, new Probe())
  await near.start(2, new Probe())
  placement.set(id(2), here, ActorState.moving)
  far.system.markEnd(id(2), here)
  await Promise.all([near.system.leave(id(2)), settle()])
  near.system.ask(id(2), { kind: 'ping', replyTo: id(1), correlation: 1 }, 60_000)
  await settle()
  return { ...threads, client }
}

t.test('a held request gets its response if the target moves again before the sender sees it run', async t => {
  const { placement, near, far, settle, client } = await heldRequest(t)
  const between = await far.start(2, new Probe(echo))
  placement.set(id(2), there, ActorState.moving)
  near.system.markEnd(id(2), there)
  await Promise.all([far.system.leave(id(2)), settle()])
  await settle()
  const after = await near.start(2, new Probe(echo))
  await settle()
  t.same([between.kinds(), after.kinds(), client.kinds()], [[], ['ping'], ['pong']])
})

t.test("a request that was held fails as soon as its target's new thread dies", async t => {
  const { near, far, settle, client } = await heldRequest(t)
  const after = await far.start(2, new Probe())
  await settle()
  near.system.disconnect(there)
  t.same([after.kinds(), client.kinds()], [['ping'], ['undeliverable']])
})

t.test('an actor that leaves gets responses until it is idle, and its successor gets all other messages', async t => {
  const { system, scheduler, start } = setup()
  const before = await start(1, Object.assign(new Probe(), { idle: () => before.kinds().length > 0 }))
  system.placement.set(id(1), 0 as ThreadIndex, ActorState.moving)
  const left = system.leave(id(1))
  system.tell(id(1), { kind: 'new' })
  await scheduler.advance(100)
  system.tell(id(1), { kind: 'acknowledged', isResponse: true } as Message)
  await scheduler.advance(5)
  await left
  system.tell(id(1), { kind: 'late', isResponse: true } as Message)
  const after = await start(1, new Probe())
  t.same([before.kinds(), after.kinds()], [['acknowledged'], ['new']])
})

t.test("a move waits for a share group's slow save for as long as its acknowledgement would", async t => {
  const { system, scheduler, start } = setup()
  const client = await start(1, new Probe())
  const partition: Probe = await start(
    2,
    Object.assign(
      new Probe(({ kind }, out) => {
        if (kind === 'saved') out.tell(id(1), { kind: 'acknowledged', correlation: 1 } as Message)
      }),
      { idle: () => partition.kinds().includes('saved') }
    )
  )
  system.ask(id(2), { kind: 'acknowledge', replyTo: id(1), correlation: 1 }, 60_000)
  system.placement.set(id(2), 0 as ThreadIndex, ActorState.moving)
  const left = system.leave(id(2))
  await scheduler.advance(shareReplyMsMax)
  system.tell(id(2), { kind: 'saved', isResponse: true } as Message)
  await scheduler.advance(5)
  await left
  t.same(client.kinds(), ['acknowledged'])
})

t.test('a request that still reaches an actor whose move has begun ends when the actor leaves', async t => {
  for (const restarts of [false, true]) {
    const { system, scheduler, start } = setup()
    const client = await start(1, new Probe())
    const target: Probe = await start(
      2,
      Object.assign(new Probe(({ kind }) => assert(kind !== 'crash', 'a bug')), {
        idle: () => target.kinds().includes('watch')
      })
    )
    system.placement.set(id(2), 0 as ThreadIndex, ActorState.moving)
    const watch = (): void => system.ask(id(2), { kind: 'watch', replyTo: id(1), correlation: 1 }, 60_000)
    if (restarts) {
      system.tell(id(2), { kind: 'crash' })
      await scheduler.advance(100)
    } else watch()
    const left = system.leave(id(2))
    if (restarts) watch()
    await scheduler.advance(5)
    await left
    t.match(client.seen, [{ kind: 'undeliverable', reason: 'moved' }], restarts ? 'after a restart' : 'at once')
  }
})

t.test('what an actor hands over reaches only the first attempt to start, and only after a clean close', async t => {
  const { system, scheduler, start } = setup()
  const leave = async (actor: number, close: () => Promise<void>): Promise<unknown> => {
    await start(actor, Object.assign(new Probe(), { exportState: () => 'state', close }))
    system.placement.set(id(actor), 0 as ThreadIndex, ActorState.moving)
    return await system.leave(id(actor))
  }
  t.equal(await leave(2, async () => await Promise.reject(new Error('EIO'))), undefined)
  const received: unknown[] = []
  const started = system.start(id(1), async ({ handover }) => {
    if (received.push(handover) === 1) throw new Error('EIO')
    return new Probe()
  }, await leave(1, async () => {}))
  await scheduler.advance(1000)
  await started
  t.same(received, ['state', undefined])
})

t.test('a crash is reported once, even if the actor is not restarted on this thread', async t => {
  for (const steps of [['move', 'crash'], ['crash', 'move'], ['crash', 'stop']] as const) {
    const { system, scheduler, events, start } = setup()
    const closing = Promise.withResolvers<void>()
    await start(1, Object.assign(new Probe(() => assert(false, 'a bug')), { close: async () => await closing.promise }))
    const actions = {
      crash: async () => system.tell(id(1), { kind: 'crash', isResponse: true } as Message),
      stop: async () => await system.stop(id(1)),
      async move () {
        system.placement.set(id(1), 0 as ThreadIndex, ActorState.moving)
        await system.leave(id(1))
      }
    }
    const done = Promise.all(steps.map(async step => await actions[step]()))
    await scheduler.settle()
    closing.resolve()
    await done
    await scheduler.advance(1000)
    t.match(events.slice(1), [{ kind: 'actor-crashed', error: { message: /a bug/ } }], steps.join(', then '))
  }
})

t.test('an actor that throws while it hands over still leaves', async t => {
  const { system, start } = setup()
  await start(1, Object.assign(new Probe(), { exportState: () => assert(false, 'a bug') }))
  system.placement.set(id(1), 0 as ThreadIndex, ActorState.moving)
  t.equal(await system.leave(id(1)), undefined)
  await start(1, new Probe())
})

t.test("a leader's batches for a moving follower leave room for messages that are sent only once", async t => {
  const { system, start } = setup({ codecs: new Codecs(peersCodecs) })
  system.placement.set(id(1), 0 as ThreadIndex, ActorState.moving)
  const bytes = new Uint8Array(bytesInFlightMax / 8)
  const position = { offset: 0, previousTerm: 0, endOffset: 1, entryTerm: 1, highWatermark: 0 }
  const message = { kind: 'append-entries', from: 1, to: 2, term: 1, ...position, batches: [bytes] }
  for (let n = 0; n < 40; n++) system.tell(id(1), { kind: 'raft-in', message } as Message)
  system.tell(id(1), { kind: 'configured', bytes: new Uint8Array(10_000) } as Message)
  for (let n = 1; n <= 8; n++) system.tell(id(1), { kind: 'ping', replyTo: id(2), correlation: n, bytes } as Message)
  const moved = await start(1, new Probe())
  t.same(moved.kinds(), [...Array(4).fill('raft-in'), 'configured', ...Array(8).fill('ping')])
})

t.test('all that clients may have in flight is held during a slow move, and arrives in order', async t => {
  const { system, scheduler, start } = setup()
  system.placement.set(id(1), 0 as ThreadIndex, ActorState.moving)
  const batches = Array.from({ length: 64 }, (_, n) => ({
    kind: `${n}`,
    replyTo: id(2),
    correlation: n,
    bytes: new Uint8Array(bytesInFlightMax / 64)
  }))
  for (const batch of batches) system.tell(id(1), batch)
  await scheduler.advance(20_000)
  const moved = await start(1, new Probe())
  t.same(moved.kinds(), batches.map(({ kind }) => kind))
})
