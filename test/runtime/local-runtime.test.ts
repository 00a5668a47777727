import t from 'tap'
import type { Message } from '../../src/base/effect.ts'
import type { ActorId } from '../../src/base/ids.ts'
import { LocalRuntime } from '../../src/runtime/local-runtime.ts'
import { ActorState } from '../../src/runtime/actors/placement.ts'
import type { ActorSpec, Placer, Program } from '../../src/runtime/program.ts'
import { VirtualScheduler } from './virtual-scheduler.ts'

interface RecorderSpec extends ActorSpec {
  readonly note: string
}

t.test('a whole program on one thread under virtual time', async t => {
  const order: string[] = []
  const placers: Placer[] = []
  const program: Program<string> = {
    codecs: [],
    open: async ({ init, threads, placer }) => {
      order.push(`open ${init} ${threads}`)
      placers.push(placer)
      return {
        factories: {
          network: async () => ({
            receive: () => {},
            close: async () => {
              order.push('network closes')
            }
          }),
          recorder: async (spec: RecorderSpec) => ({
            started: out => {
              out.timer(60_000, { kind: 'minute' })
            },
            receive: (message: Message) => {
              order.push(`${spec.note} ${message.kind}`)
            }
          })
        },
        drain: async () => {
          order.push('drain')
        },
        close: async () => {
          order.push('close')
        }
      }
    }
  }
  const scheduler = new VirtualScheduler()
  const runtime = await LocalRuntime.start({ program, init: 'x', gateway: { type: 'network' }, scheduler })
  t.equal(runtime.system.stateOf(0 as ActorId), ActorState.running)
  const id = await placers[0]!.place('first', { type: 'recorder', note: 'a' } as RecorderSpec)
  t.equal(await runtime.place('first', { type: 'recorder', note: 'b' } as RecorderSpec), id, 'there already')
  await scheduler.advance(60_000)
  await runtime.remove('first')
  await runtime.remove('first')
  t.equal(runtime.system.stateOf(id), ActorState.dead)
  t.equal(await runtime.place('first', { type: 'recorder', note: 'c' } as RecorderSpec), id, 'ids are permanent')
  runtime.system.tell(id, { kind: 'hello' })
  await runtime.close()
  t.same(order, ['open x 1', 'a minute', 'c hello', 'drain', 'network closes', 'close'])
  await t.rejects(runtime.place('z', { type: 'nothing' }), /unknown actor type: nothing/)
})

/** Actors that have so many rounds to do each when the date is moved, under virtual time. */
async function withWork (
  rounds: readonly number[]
): Promise<{ scheduler: VirtualScheduler, runtime: LocalRuntime, left: number[] }> {
  const left = [...rounds]
  const program: Program = {
    codecs: [],
    open: async () => ({
      factories: {
        idler: async () => ({ receive: () => {} }),
        // A round of one is work for the next, which has had its own turn already.
        worker: async ({ index }: ActorSpec & { index: number }) => ({
          receive: () => {
            left[index]!++
          },
          followDate: out => {
            if (left[index] === 0) return false
            left[index]!--
            if (index > 0) out.tell(index as ActorId, { kind: 'work' })
            return true
          }
        })
      }
    })
  }
  const scheduler = new VirtualScheduler()
  const runtime = await LocalRuntime.start({ program, init: undefined, gateway: { type: 'idler' }, scheduler })
  for (const index of left.keys()) await runtime.place(`worker ${index}`, { type: 'worker', index } as ActorSpec)
  return { scheduler, runtime, left }
}

t.test('a date is followed when a whole round of actors had nothing to do', async t => {
  const { scheduler, runtime, left } = await withWork([0, 2, 3])
  let isDone = false
  const done = runtime.followDate().then(() => {
    isDone = true
  })
  await scheduler.settle()
  t.notOk(isDone)
  await scheduler.advance(20)
  t.ok(isDone)
  await done
  t.same(left, [0, 0, 0])
  await runtime.close()
})

t.test('who waits for actors that never come to an end is told so', async t => {
  const { scheduler, runtime } = await withWork([Infinity])
  const told = t.rejects(runtime.followDate(), {
    message: /has the new date, but the work that became due is unfinished after 60 s/
  })
  scheduler.now += 60_000
  await scheduler.advance(10)
  await told
  await runtime.close()
})
