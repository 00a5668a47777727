/** A server of beanstalkd's protocol in front of jobs in memory, and a real beanstalkd beside it. */
import { plainJobsListener } from '../../support/listeners.ts'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import net from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { remoteKinds } from '../../../src/broker/reactor/remote-kinds.ts'
import type { ActorId } from '../../../src/base/ids.ts'
import { createMetrics, ThreadCounters } from '../../../src/runtime/metrics/metrics.ts'
import { openLog } from '../../../src/base/logging/logger.ts'
import { decode, encode } from '../../../src/base/encoding/msgpack.ts'
import {
  JobsServer,
  type JobsServerOptions,
  type JobsServerDependencies
} from '../../../src/net/beanstalk/jobs-server.ts'
import type { JobsIo } from '../../../src/net/beanstalk/jobs-io.ts'
import type { Flushable } from '../../../src/net/gateway/gateway.ts'
import { MemoryBudget } from '../../../src/runtime/memory-budget.ts'
import { Listener } from '../../../src/net/listener.ts'
import { isValidRemoteMessage } from '../../../src/net/peers/partition-frames.ts'
import type { Message, Reply } from '../../../src/runtime/actor.ts'
import { freePort } from '../../support/ports.ts'
import { until } from '../../support/until.ts'
import { MemoryLeader } from './memory-leader.ts'
import type { Time } from './play.ts'

/** Turns of the event loop within which everything happens that is under way: all of it is in this process. */
const quietTurns = 10
const quiet = async (): Promise<void> => {
  for (let i = 0; i < quietTurns; i++) await sleep(1)
}

/** The time of a server, which passes when a script says so, or when nothing else happens. */
class VirtualTime implements Time {
  #nowMs = 0
  readonly leader = new MemoryLeader(() => this.now)

  /** Nothing happens without taking time. */
  get now (): number {
    this.#nowMs += 0.0001
    return this.#nowMs
  }

  async sleep (ms: number): Promise<void> {
    await quiet()
    this.#passTo(this.#nowMs + ms)
    await quiet()
  }

  async goOn (isAwaited: () => boolean): Promise<void> {
    await quiet()
    const { nextMs } = this.leader
    if (isAwaited() && nextMs < Infinity) this.#passTo(nextMs)
  }

  #passTo (endMs: number): void {
    const { leader } = this
    while (leader.nextMs <= endMs) {
      this.#nowMs = Math.max(this.#nowMs, leader.nextMs)
      leader.settle()
    }
    this.#nowMs = Math.max(this.#nowMs, endMs)
  }
}

export interface TestServer extends AsyncDisposable {
  readonly time: Time
  readonly port: number
  readonly server: JobsServer
  readonly leader: MemoryLeader
}

/** What a message is on another broker, which takes only whole ones. */
function sent<M extends object> (message: M): M {
  const { correlation, ...body } = decode<Message & { readonly correlation?: number }>(encode(message))
  if (!isValidRemoteMessage(body, remoteKinds)) throw new Error(`a broker does not take ${JSON.stringify(body)}`)
  return body as object as M
}

/** @param isFar  the leader is on another broker: it looks at a question in a later turn */
export async function startServer (
  options: Partial<JobsServerOptions> & Pick<JobsServerDependencies, 'responses'> & { isFar?: boolean } = {}
): Promise<TestServer> {
  const time = new VirtualTime()
  const { leader } = time
  let token = 0
  let willFlush = false
  const dirty: Flushable[] = []
  const io: JobsIo = {
    get now () {
      return time.now
    },
    self: 7 as ActorId,
    ask: (requester, part, request) => {
      const ask = (carried: <M extends object>(message: M) => M): void =>
        leader.ask(carried(request), reply => requester.onReply(part, { ...carried(reply), correlation: 1 } as Reply))
      if (options.isFar === true) setImmediate(ask, sent)
      else ask(message => message)
    },
    tell: notice => {
      if (options.isFar === true) setImmediate(() => leader.tell(sent(notice)))
      else leader.tell(notice)
    },
    nextToken: () => ++token,
    flushAtTurnEnd: session => {
      dirty.push(session)
      io.turnEnd()
    },
    turnEnd: () => {
      if (willFlush) return
      willFlush = true
      setImmediate(() => {
        willFlush = false
        for (const session of dirty.splice(0)) session.flush()
        server.turnEnded()
      })
    }
  }
  const counters = new ThreadCounters(createMetrics(1), 0)
  const server = new JobsServer(
    {
      connectionsMax: 100,
      jobBytesMax: 65535,
      memoryBytes: 16 << 20,
      uptimeSeconds: () => time.now / 1000,
      process: { id: '0123456789abcdef', host: { name: 'here', os: 'an os', platform: 'a platform' } },
      wallMs: () => time.now,
      total: (metric, index) => counters.at(metric, index),
      ...options
    },
    {
      io,
      memory: new MemoryBudget(),
      responses: options.responses,
      metrics: counters,
      logger: openLog({ level: 'silent', file: undefined }).logger
    }
  )
  const listener = await Listener.listen({
    host: '127.0.0.1',
    port: 0,
    reusePort: false,
    accept: (handle, remote) => server.accept(handle, remote, plainJobsListener),
    onError: () => {}
  })
  return {
    time,
    port: listener.port,
    server,
    leader,
    [Symbol.asyncDispose]: async () => {
      listener.close()
      server.end()
    }
  }
}

export async function startBeanstalkd (...flags: string[]): Promise<AsyncDisposable & { readonly port: number }> {
  const port = await freePort()
  const child = spawn('beanstalkd', ['-l', '127.0.0.1', '-p', String(port), ...flags], { stdio: 'ignore' })
  await until(async () => {
    const socket = net.connect(port, '127.0.0.1')
    const isOpen = await Promise.race([
      once(socket, 'connect').then(() => true),
      once(socket, 'error').then(() => false)
    ]).catch(() => false)
    socket.destroy()
    return isOpen
  }, 'beanstalkd listens')
  return {
    port,
    [Symbol.asyncDispose]: async () => {
      child.kill()
      await once(child, 'exit')
    }
  }
}
