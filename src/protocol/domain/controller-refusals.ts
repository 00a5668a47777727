/** What brokers say when no controller can take a request. */

/**
 * The texts of NOT_CONTROLLER for a request that has certainly changed nothing. After any other text, it may have taken
 * effect. Clients tell the two apart by these beginnings, which released brokers use too, so they must stay.
 */
export const controllerRefusals = {
  unknown: 'no active controller is known at this moment',
  moved: 'the controller has moved',
  noRequests: 'the controller is not accepting requests at the moment',
  noChanges: 'the controller is not accepting changes at the moment',
  tooMany: 'too many requests wait for the controller'
} as const

export const isControllerRefusal = (text: string | null): boolean =>
  Object.values(controllerRefusals).some(refusal => text?.startsWith(refusal))

/** Neither a broker nor a client can tell an outage from lost disks, so every report of one gives this advice. */
export const lostMajorityAdvice = "if most brokers' disks are lost, see docs/operations/disasters.md"
