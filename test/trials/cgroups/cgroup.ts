/** A real memory cgroup of either version, which the trial creates and removes. */
import { mkdtempSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

const ownVersion1 = /^\d+:memory:(.*)/m.exec(readFileSync('/proc/self/cgroup', 'latin1'))?.[1]
export const version = ownVersion1 === undefined ? 2 : 1
export const mountPoint = version === 1 ? '/sys/fs/cgroup/memory' : '/sys/fs/cgroup'

export type Limit = 'max' | 'high'

export class Cgroup implements Disposable {
  readonly folder: string

  /** In version 2, only the root can have both processes and children with limits. */
  constructor (parent?: Cgroup) {
    if (version === 2) parent?.write('cgroup.subtree_control', '+memory')
    this.folder = mkdtempSync(join(parent?.folder ?? mountPoint + (ownVersion1 ?? ''), 'ringmq-trial-'))
  }

  write (file: string, value: string | number): void {
    writeFileSync(join(this.folder, file), String(value), { flag: 'r+' })
  }

  /** Returns the number that follows `name` in a file. */
  count (file: string, name: string): number {
    return Number(new RegExp(`\\b${name}[ =](\\d+)`).exec(readFileSync(join(this.folder, file), 'latin1'))![1])
  }

  limit (name: Limit, mib: number): void {
    this.write(version === 1 ? 'memory.limit_in_bytes' : `memory.${name}`, mib * 2 ** 20)
  }

  /** Version 1 can only forbid all swap. */
  limitSwap (mib: number): void {
    this.write(version === 1 ? 'memory.swappiness' : 'memory.swap.max', mib * 2 ** 20)
  }

  get kills (): number {
    return this.count(version === 1 ? 'memory.oom_control' : 'memory.events', 'oom_kill')
  }

  get anonymousMib (): number {
    return this.count('memory.stat', version === 1 ? 'rss' : 'anon') / 2 ** 20
  }

  /** How long all processes have waited for memory. Version 1 does not tell. */
  get stalledMs (): number {
    return version === 1 ? 0 : this.count('memory.pressure', 'full .* total') / 1000
  }

  [Symbol.dispose] (): void {
    rmdirSync(this.folder)
  }
}
