/** What stops an import. A run collects all obstacles before it reports any, so that one attempt shows all the work. */
import { BackupError, type BackupProblem, SeveralCauses } from '../../../storage/objects/backup-error.ts'
import { someNames } from './requests.ts'

export interface Obstacle {
  readonly cause: string
  /** The partitions, groups or other things that have this cause. */
  readonly names?: readonly string[]
  /** It is absent only if the cause is the message of an error, which has its own advice. */
  readonly remedy?: string
  /** The default is `rejected`. */
  readonly problem?: BackupProblem
}

export type OnObstacle = (obstacle: Obstacle) => void

export const obstacleText = ({ cause, names = [], remedy }: Obstacle): string =>
  cause + (names.length === 0 ? '' : ` (${someNames(names)})`) + (remedy === undefined ? '' : `; ${remedy}`)

/** @throws BackupError  with the problem of the first obstacle, unless there is none */
export function refuseAll (heading: string, obstacles: readonly Obstacle[]): void {
  if (obstacles.length === 0) return
  throw new SeveralCauses(obstacles[0]!.problem ?? 'rejected', heading, obstacles.map(obstacleText))
}

/** Serves the callers that collect no list. */
export function refuse (obstacle: Obstacle): never {
  throw new BackupError(obstacle.problem ?? 'rejected', obstacleText(obstacle))
}

/** Returns a handler for `catch` that reports a failed step as an obstacle, and lets the run look for further ones. */
export function asObstacle<Result> (onObstacle: OnObstacle | undefined, fallback: Result) {
  return (error: unknown): Result => {
    if (onObstacle === undefined || !(error instanceof BackupError)) throw error
    onObstacle({ cause: error.message, problem: error.problem })
    return fallback
  }
}
