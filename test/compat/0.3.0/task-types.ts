/** Code that compiles against the release. The check of the project's types keeps it compiling. */
import type { Duration, Json, ResultSource, Task, TaskContext, TaskStatus } from '../../../src/jobs/index.ts'

/** A unit test replaces parts of a handler's context. */
export const mocked = (context: TaskContext, results: unknown[], delays: Duration[]): TaskContext => ({
  ...context,
  postpone: async (delay: Duration) => {
    delays.push(delay)
  },
  results: async <Result>() => results as Array<Json<Result>>
})

const resultsOf = <Result>(context: TaskContext, task: ResultSource<Result>): Promise<Array<Json<Result>>> =>
  context.results(task)

const statusOf = <T, Result>(task: Task<T, Result>): Promise<TaskStatus<Result>> => task.status(1)

export async function datesOf (context: TaskContext, task: Task<void, { at: Date }>): Promise<string[]> {
  const [[first], { result }] = [await resultsOf(context, task), await statusOf(task)]
  return [first!.at, result!.at, ...(await context.results<{ at: Date }>(task)).map(({ at }) => at)]
}
