/**
 * One connection of a beanstalkd client, in a process of its own. A program for each client does what it is told line
 * by line.
 */
import { ClientProcess } from '../client-process.ts'

export interface JobClient {
  readonly name: string
  /** Installs or builds what it needs. @throws if the client cannot be had */
  prepare(): Promise<void>
  /** The words that start its program. HOST and PORT follow. */
  readonly command: readonly [string, ...string[]]
  /** What it has no way to do. */
  readonly lacks: readonly Ability[]
}

export type Ability = 'pause-tube' | 'binary bodies' | 'empty bodies' | 'own tubes'

/** A job as clients give it back: its number, and its body in Base64. */
export type Job = readonly [id: number, body: string]

/**
 * Commands have their arguments in the order of the protocol; a body is in Base64, and its size is left out. A refusal
 * has its word in the protocol.
 */
export class Connection extends ClientProcess {
  /** @param server  HOST:PORT */
  constructor ({ command }: JobClient, server: string) {
    super([...command, ...server.split(':')])
  }

  /** Puts jobs into this tube, and takes them from there. */
  async usesOnly (tube: string): Promise<void> {
    await this.ask('use', tube)
    await this.ask('watch', tube)
    await this.ask('ignore', 'default')
  }

  async put (body: string | Buffer, { priority = 0, delay = 0, ttr = 60 } = {}): Promise<number> {
    return await this.ask('put', priority, delay, ttr, base64(body)) as number
  }

  /** @param seconds  for which it waits */
  async reserve (seconds = 0): Promise<Job> {
    return await this.ask('reserve-with-timeout', seconds) as Job
  }

  /** Clients differ in which values they make numbers. */
  async stats (...command: [string, ...Array<string | number>]): Promise<Record<string, string>> {
    const values = await this.ask(...command) as Record<string, string | number>
    return Object.fromEntries(Object.entries(values).map(([name, value]) => [name, String(value)]))
  }
}

export function base64 (body: string | Buffer): string {
  return Buffer.from(body as string).toString('base64')
}
