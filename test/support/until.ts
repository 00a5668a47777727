/** Waits for what happens in its own time, in place of a sleep. */

/** Only what hangs takes this long. */
const waitMsMax = 120_000
const pauseMsMax = 20

/** Asks again and again, first after a millisecond, until `holds` answers true. @throws after two minutes */
export async function until (holds: () => boolean | Promise<boolean>, what = String(holds)): Promise<void> {
  const end = performance.now() + waitMsMax
  for (let pauseMs = 1; !await holds(); pauseMs = Math.min(2 * pauseMs, pauseMsMax)) {
    if (performance.now() > end) throw new Error(`not within ${waitMsMax / 1000} s: ${what}`)
    await new Promise(resolve => setTimeout(resolve, pauseMs))
  }
}
