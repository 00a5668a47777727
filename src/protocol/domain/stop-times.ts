/** The times of a broker's stop, on which its controller, its threads and its supervisor must agree. */

/** A stopping broker gives up handing over its partitions when none has found a new leader for this long. */
export const leaveMs = 3000
/** The limit for all of these transfers. It leaves time to close the logs in the 30 s that Kubernetes gives a pod. */
export const leaveMsMax = 15_000
