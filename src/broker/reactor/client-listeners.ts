/** Leads the connections that a thread's listeners accept to their protocols, on this thread or an emptier one. */
import type { ListenerConfig } from '../../config/listeners.ts'
import type { MoveOptions } from '../../net/kafka/moves/connection-moves.ts'
import { NewConnections } from '../../net/kafka/moves/new-connections.ts'
import type { RawHandle } from '../../net/socket-internals.ts'
import { countersByThread, metrics } from '../../runtime/metrics/metrics.ts'
import type { ThreadContext } from '../../runtime/program.ts'
import { jobsThread, type ReactorInit } from '../actor-specs.ts'
import type { ReactorIo } from './reactor-io.ts'

type Accept = (handle: unknown, remote: string) => void

/** Nobody knows whether cores are free for threads that connections ask for, so few load at a time. */
const startsAtOnce = 4

export class ClientListeners {
  readonly #context: ThreadContext<ReactorInit>
  readonly #connections: NewConnections

  /** @param handshakes  returns the connections of this thread that its metrics do not count yet */
  constructor (
    context: ThreadContext<ReactorInit>,
    moves: MoveOptions | undefined,
    { memory, descriptors }: Pick<ReactorIo, 'memory' | 'descriptors'>,
    handshakes: () => number
  ) {
    const { init, thread, threads, system: { scheduler }, placer } = this.#context = context
    const [, ...allCounters] = countersByThread(init.metrics)
    this.#connections = new NewConnections({
      thread,
      threads,
      moves,
      scheduler,
      isScarce: descriptor => descriptors?.shortageAt(descriptor) !== undefined,
      connectionsByThread: () =>
        allCounters.slice(0, memory.threads).map((counters, other) =>
          counters.at(metrics.connections) + counters.at(metrics.jobConnections) + (other === thread ? handshakes() : 0)
        ),
      startThreads: async count => await placer.startThreads?.(count, startsAtOnce)
    })
  }

  /** Returns what a listener calls in place of `accept`. */
  before ({ name: listener, protocol, tls }: ListenerConfig, accept: Accept): Accept {
    const { init, thread, threads } = this.#context
    const movesLater = init.movesConnections === true && protocol === 'kafka' && tls === 'off'
    if (threads === 1 || movesLater || protocol === 'http') return accept
    const isMisplaced = protocol === 'jobs' && thread === jobsThread
    return (handle, remote) => {
      const serve = (): void => accept(handle, remote)
      this.#connections.accept({ handle: handle as RawHandle, listener, remote, isMisplaced, serve })
    }
  }

  close (): void {
    this.#connections.close()
  }
}
