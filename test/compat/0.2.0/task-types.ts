/** Code that compiles against the release. The check of the project's types keeps it compiling. */
import {
  type ChildStatus, type Job, type JobQueue, type JobStatus, Task, type TaskOptions, type TaskRun, type WaitForOptions
} from '../../../src/jobs/index.ts'

/** A unit test calls a handler without a queue. */
export function callHandler (options: TaskOptions<number>, job: Job, children: unknown[]): unknown {
  const run: TaskRun = {
    job,
    signal: new AbortController().signal,
    postpone: async () => {},
    progress: () => {},
    children: async <Result>() => children as Array<ChildStatus<Result, unknown>>
  }
  return options.handler(1, run)
}

export const wrapped = <T, Result>(queue: JobQueue, options: TaskOptions<T, Result>): Task<T, Result> =>
  new Task(queue, { ...options, handler: async (value, run) => await options.handler(value, run) })

export const resultOf = async <T, Result>(task: Task<T, Result>, value: T): Promise<Result | undefined> =>
  (await task.waitFor(await task.put(value))).result

export const resultsOf = async <Result>({ children }: TaskRun): Promise<Result[]> =>
  (await children<Result>()).map(({ result }) => result!)

export class NamedTask<T, Result> extends Task<T, Result> {
  protected readonly topic: string

  constructor (queue: JobQueue, options: TaskOptions<T, Result>) {
    super(queue, { ...options, topic: `shop.${options.topic}` })
    this.topic = options.topic
  }

  async outcome (id: number, options?: WaitForOptions<unknown>): Promise<JobStatus<Result, unknown>> {
    return await this.waitFor(id, options)
  }
}

type Value = string | number | boolean | null | Value[] | { [name: string]: Value }

interface Tree {
  readonly id: string & { readonly brand: 'id' }
  readonly children: readonly Tree[]
  readonly pair: readonly [number, string?]
  readonly choice: { a: number, b?: never } | { a?: never, b: number }
  readonly details: Record<string, unknown>
  readonly other: object
  readonly value: Value
  readonly note: string | undefined
}

export const treeOf = async (task: Task<void, Tree>): Promise<JobStatus<Tree, unknown>> => await task.waitFor(1)

export const listOf = (a: Task<number, Tree>, b: Task<string, void>): Array<Task<unknown>> => [a, b]

export const itemsOf = async <Item>(task: Task<void, { first: Item, rest: Item[] }>): Promise<Item[]> =>
  await task.waitFor(1).then(({ result }) => [result!.first, ...result!.rest])
