/** The reports that the workers of flows send to the test, and the results that they store. */

/**
 * A job's name is its path, such as `17.0.2`. A run is one execution of a job by a worker.
 *
 * | kind | the worker |
 * |---|---|
 * | `early` | was given a job one of whose children is unfinished |
 * | `finishing`, `burying` | is about to end a run in this way, and may die before it hears the outcome |
 * | `completed` | was told that this run has completed the job |
 */
export interface Report {
  readonly kind: 'early' | 'finishing' | 'burying' | 'completed'
  readonly name: string
  readonly run: string
}

/** A job's result contains those of its children. A child without a result is represented by its state. */
export interface FlowResult {
  readonly run: string
  readonly children: ReadonlyArray<FlowResult | string>
}

export const flowTopics = ['flow-roots', 'flow-parts']
