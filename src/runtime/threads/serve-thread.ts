/** The code that runs in a worker thread. Keeping it out of thread.ts saves the main thread from loading actor code. */
import { flushCompileCache } from 'node:module'
import { MessageChannel, parentPort, resourceLimits, workerData } from 'node:worker_threads'
import { performance } from 'node:perf_hooks'
import { assert } from '../../base/assert.ts'
import { realTimers } from '../../base/host/real-timers.ts'
import { ActorSystem } from '../actors/actor-system.ts'
import { Codecs } from '../codec.ts'
import { HeapGuard } from './heap-guard.ts'
import { Placement } from '../actors/placement.ts'
import type { ActorSpec, Program, RunningProgram, ThreadContext } from '../program.ts'
import { afterRunningFor } from '../actors/scheduler.ts'
import { collectStartGarbage, FirstRest } from './start-garbage.ts'
import {
  CallExpired,
  expose,
  remoteOf,
  type SupervisorControl,
  type ThreadControl,
  transferred,
  type WorkerData
} from './thread-control.ts'
import { ownTaskId } from './thread-times.ts'
import { beatWord, closedWord, taskIdWord, utilizationWord } from '../rings/thread-words.ts'

/** Runs the program in this worker thread, and serves the supervisor's calls. */
export function serveThread<Init> (program: Program<Init>): void {
  assert(parentPort !== null, 'this module must run in a worker thread')
  const { placer, ...init } = workerData as WorkerData
  // Write the compile cache to disk now, so that threads that start later need not compile the same modules.
  flushCompileCache()
  const remote = remoteOf<SupervisorControl>(placer)
  placer.unref()
  let opening: Promise<RunningProgram> | undefined
  let running: RunningProgram | undefined
  const guard = new HeapGuard(resourceLimits.maxOldGenerationSizeMb! * 2 ** 20)
  const system = new ActorSystem({
    thread: init.thread,
    placement: new Placement(init.placement),
    codecs: new Codecs(program.codecs),
    words: init.words,
    links: init.links,
    limits: init.limits,
    onEvent: event => {
      running?.onEvent?.(event)
      // If an actor hangs while closing, the only sure way to release its files is to end the thread, so throw. All
      // actors of this thread then restart.
      if (event.kind === 'actor-close-late') {
        throw new Error(`actor ${event.actor} did not close within ${event.closeMs} ms`)
      }
    },
    onTurnEnd: now => guard.check(now)
  })
  const rest = new FirstRest(() => {
    collectStartGarbage()
    running?.rested?.()
  })
  startBeat(new Int32Array(init.words), init.beatMs, utilization => {
    // Start-up garbage is collected when the thread is first idle, so ignore idle time until start-up has finished.
    if (running !== undefined) rest.passed(init.beatMs, utilization)
  })
  const context: Omit<ThreadContext, 'init'> = {
    system,
    thread: init.thread,
    threads: init.threads,
    placer: {
      place: async (name, spec, thread) => await within(init.placeMs, remote.place(name, spec, thread)),
      remove: async name => await within(init.placeMs, remote.remove(name)),
      move: async (name, thread) => await within(init.placeMs, remote.move(name, thread)),
      startThreads: async (count, atOnce) => await remote.startThreads(count, atOnce)
    },
    askMain: async <Result>(request: object) => await within(init.placeMs, remote.askMain(request)) as Result,
    openPort: thread => {
      const { port1, port2 } = new MessageChannel()
      remote.passPort(transferred(port2), thread).catch(() => port1.close())
      return port1
    }
  }
  const control: ThreadControl = {
    open: async programInit => {
      opening = program.open({ ...context, init: programInit as Init })
      running = await opening
    },
    update: async programInit => (await opening)?.update?.(programInit),
    ...actorControl(system, () => running!),
    connect: async ends => {
      system.connect(ends)
    },
    disconnect: async thread => {
      system.disconnect(thread)
    },
    stats: async () => ({ thread: init.thread, system: system.stats(), program: running?.stats?.() }),
    acceptPort: async accepted => {
      if (running?.acceptPort === undefined) accepted.close()
      else running.acceptPort(accepted)
    },
    drain: async () => {
      await running?.drain?.()
    },
    close: async () => {
      const clean = await system.close(() => Atomics.add(new Int32Array(init.words), closedWord, 1))
      await running?.close?.()
      return clean
    }
  }
  expose(control, parentPort)
}

export function actorControl (
  system: ActorSystem,
  running: () => RunningProgram
): Pick<ThreadControl, 'start' | 'stop' | 'leave' | 'markEnd'> {
  return {
    start: async (id, spec, handover) => {
      await system.start(id, factoryOf(running(), spec), handover)
    },
    stop: async id => {
      await system.stop(id)
    },
    leave: async id => await system.leave(id),
    markEnd: async (id, to) => system.markEnd(id, to)
  }
}

/** @throws if the program has no factory for the spec's type, which is a bug in the caller */
export function factoryOf (program: RunningProgram, spec: ActorSpec): Parameters<ActorSystem['start']>[1] {
  const factory = program.factories[spec.type]
  if (factory === undefined) throw new Error(`unknown actor type: ${spec.type}`)
  return async context => await factory(spec, context)
}

/** Starts the heartbeat that the supervisor watches. It runs on the event loop, so it stops if the loop hangs. */
function startBeat (words: Int32Array, beatMs: number, onBeat: (utilization: number) => void): void {
  let last = performance.eventLoopUtilization()
  const beat = (): void => {
    Atomics.add(words, beatWord, 1)
    const now = performance.eventLoopUtilization()
    const { utilization } = performance.eventLoopUtilization(now, last)
    last = now
    Atomics.store(words, utilizationWord, Math.round(utilization * 1000))
    onBeat(utilization)
  }
  Atomics.store(words, taskIdWord, ownTaskId())
  beat()
  realTimers.setInterval(beat, beatMs).unref()
}

async function within<T> (deadlineMs: number, work: Promise<T>): Promise<T> {
  const late = Promise.withResolvers<never>()
  const cancel = afterRunningFor(
    deadlineMs,
    () => late.reject(new CallExpired(`the supervisor did not respond within ${deadlineMs} ms`))
  )
  try {
    return await Promise.race([work, late.promise])
  } finally {
    cancel()
  }
}
