/** A case runs a dialog while a second user or a program, played by the SDK, changes the same thing. */
import type { Test } from 'tap'
import type { Scene } from '../scene.ts'

export interface Case {
  /** The file below `ui/screens` without its ending, and the function that contains the `<Action`. */
  readonly dialog: `${string} ${string}`
  readonly title: string
  /** All cases share one cluster and one tab, so each uses names of its own. */
  readonly run: (t: Test, scene: Scene) => Promise<void>
}
