/** The fields with which the controller's replies report success or an error. */

export interface Outcome {
  readonly errorCode: number
  readonly errorMessage: string | null
}
