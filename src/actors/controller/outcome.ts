/** The fields with which the controller's replies report success or an error. */
import { ErrorCode } from '../../protocol/domain/error-code.ts'

export interface Outcome {
  readonly errorCode: number
  readonly errorMessage: string | null
}

export const success: Outcome = { errorCode: ErrorCode.NONE, errorMessage: null }
