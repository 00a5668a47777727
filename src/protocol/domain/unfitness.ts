/** The reasons why a running broker may be unfit to lead. See docs/internals/controller.md. */

export const unfitCauses = ['disk', 'cut', 'flapping', 'space', 'clock', 'archive'] as const
export type UnfitCause = typeof unfitCauses[number]

/** Completes the sentence "The broker is unfit to lead, because …". */
export const unfitReasons: Readonly<Record<UnfitCause, string>> = {
  disk: 'its disk is stalled or far slower than the others',
  cut: 'its link to another running broker is cut',
  flapping: 'its link to another broker keeps failing',
  space: 'its disk is too full for delayed messages and jobs',
  clock: "its machine's clock is wrong",
  archive: "it cannot use the archive's store, while another broker can"
}

/** A disk operation of this age fails /health and raises an alert, however quick or slow other brokers' disks are. */
export const diskStalledSeconds = 10

/** How often each broker checks the archive's store while any topic is tiered. */
export const storeProbeMs = 10_000
