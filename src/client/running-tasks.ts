/** The tasks of this process that take jobs from brokers. An embedded broker's manual clock waits for its own. */
import { sharedByCopies } from '../base/host/copies.ts'

export interface RunningTask {
  readonly topic: string
  /** How many jobs the task has reserved so far. */
  readonly takenCount: number
  /** Returns whether the task had anything to do for this cluster during the call. It never rejects. */
  isBusy(clusterId: string): Promise<boolean>
  /** Whether the task is connected to this cluster, or may be about to. A handler waits for no task. */
  isAwaitedBy(clusterId: string): boolean
}

export const runningTasks = sharedByCopies('runningTasks', new Set<RunningTask>())
