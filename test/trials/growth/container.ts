/**
 * A memory limit for a broker and its console. It is a new cgroup below that of this process if the machine allows one.
 * Otherwise the broker only sees the limit, and is killed when a sample of its anonymous memory exceeds it.
 */
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

/** Processes and their files may vanish at any time, and a machine may forbid any change of cgroups. */
function attempt<T> (action: () => T): T | undefined {
  try {
    return action()
  } catch {
    return undefined
  }
}

const read = (path: string): string => attempt(() => readFileSync(path, 'latin1')) ?? ''
const pidsIn = (path: string): number[] => read(path).match(/\d+/g)?.map(Number) ?? []
const anonymousMib = (pid: number): number =>
  Number(/RssAnon:\s+(\d+)/.exec(read(`/proc/${pid}/status`))?.[1] ?? 0) >> 10

function createCgroup (bytes: number): { folder: string, version: number } | undefined {
  const groups = read('/proc/self/cgroup')
  const first = /^\d+:memory:(.*)/m.exec(groups)?.[1]
  const [version, parent, limit, swap] = first === undefined
    ? [2, /^0::(.*)/m.exec(groups)?.[1] ?? '', 'memory.max', 'memory.swap.max']
    : [1, `memory${first}`, 'memory.limit_in_bytes', 'memory.swappiness']
  const folder = attempt(() => mkdtempSync(join('/sys/fs/cgroup', parent, 'ringmq-growth-')))
  if (folder === undefined) return undefined
  attempt(() => {
    writeFileSync(join(folder, limit), String(bytes), { flag: 'r+' })
    writeFileSync(join(folder, swap), '0', { flag: 'r+' })
  })
  if (Number(read(join(folder, limit))) === bytes) return { folder, version }
  rmdirSync(folder)
  return undefined
}

export class Container {
  readonly description: string
  /** The words before the broker's command line. */
  readonly wrapper: readonly string[]
  /** The largest sample of anonymous memory. */
  peakMib = 0
  readonly #limitMib: number
  readonly #folder: string | undefined
  #timer: NodeJS.Timeout | undefined

  constructor (limitMib: number, isWatched = false) {
    const cgroup = isWatched ? undefined : createCgroup(limitMib * 2 ** 20)
    const preload = JSON.stringify(join(import.meta.dirname, '../../system/crash/small-container.cjs'))
    this.#limitMib = limitMib
    this.#folder = cgroup?.folder
    this.description = `${cgroup === undefined ? 'a watched limit' : `a cgroup v${cgroup.version}`} of ${limitMib} MiB`
    this.wrapper = cgroup === undefined
      ? ['env', `CONTAINER_MIB=${limitMib}`, `NODE_OPTIONS=--require ${preload}`]
      : ['sh', '-c', 'echo $$ > "$0/cgroup.procs" && exec "$@"', cgroup.folder]
    process.once('exit', this.close)
  }

  /** Whether a process was killed for its memory, be it only the console. */
  get wasExceeded (): boolean {
    if (this.#folder === undefined) return this.peakMib > this.#limitMib
    return /^oom_kill [1-9]/m.test(read(`${this.#folder}/memory.oom_control`) + read(`${this.#folder}/memory.events`))
  }

  watch (pid: number): void {
    clearInterval(this.#timer)
    this.#timer = setInterval(() => {
      const tasks = attempt(() => readdirSync(`/proc/${pid}/task`))
      if (tasks === undefined) return clearInterval(this.#timer)
      const pids = this.#folder === undefined
        ? [pid, ...tasks.flatMap(task => pidsIn(`/proc/${pid}/task/${task}/children`))]
        : pidsIn(`${this.#folder}/cgroup.procs`)
      this.peakMib = Math.max(this.peakMib, pids.reduce((sum, member) => sum + anonymousMib(member), 0))
      if (this.#folder === undefined && this.wasExceeded) attempt(() => process.kill(pid, 'SIGKILL'))
    }, 100)
  }

  /** It blocks, so that an interrupted trial leaves no cgroup behind either. */
  readonly close = (): void => {
    clearInterval(this.#timer)
    process.off('exit', this.close)
    const folder = this.#folder
    if (folder === undefined) return
    for (let round = 0; round < 1000 && existsSync(folder); round++) {
      for (const pid of pidsIn(`${folder}/cgroup.procs`)) attempt(() => process.kill(pid, 'SIGKILL'))
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20)
      attempt(() => rmdirSync(folder))
    }
  }
}
