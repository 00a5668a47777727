/** Runs a load in a process that stays warm, and that works only when it is given a turn. */
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'

const withinMs = 300_000

export interface TurnProcess<Cost> {
  /** @param size  for a program whose turns differ in size */
  turn(size?: number): Promise<Cost>
  stop(): void
}

/** @param program  a file in `loads` that sends a message when it is ready, and responds to each message with a cost */
export async function startTurns<Cost> (program: string, load: object): Promise<TurnProcess<Cost>> {
  const child = fork(join(import.meta.dirname, 'loads', program), [JSON.stringify(load)])
  const ended = new AbortController()
  child.on('exit', code => ended.abort(new Error(`${program} ended with code ${code}`)))
  const next = async (): Promise<Cost> => {
    const timer = setTimeout(() => child.kill(), withinMs)
    const [cost] = await once(child, 'message', { signal: ended.signal }).finally(() => clearTimeout(timer))
    return cost as Cost
  }
  await next()
  return {
    turn: async size => {
      child.send(size ?? 'turn')
      return await next()
    },
    stop: () => child.kill()
  }
}
