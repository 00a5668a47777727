/** The crash tests by name. */
import { breakParts } from './broken-parts.ts'
import { beHostile } from './hostile-clients.ts'
import { journalCampaigns, killAgainAndAgain, plainCampaigns, wideCampaigns } from './kills.ts'
import { loadWithinLimit, startAgainAndAgain } from './many-cores.ts'
import type { CrashOptions } from './options.ts'
import { killWhileMessagesFail } from './retries.ts'
import { fillDisk, startTwice, stopTwice, stopUnderLoad } from './stops.ts'

type Say = (line: string) => void

export const cases: Readonly<Record<string, (options: CrashOptions, say: Say) => Promise<void>>> = {
  twice: async (_options, say) => await startTwice(say),
  stop: async (_options, say) => {
    await stopUnderLoad(say)
    await stopTwice(say)
  },
  full: async (_options, say) => await fillDisk(say),
  parts: async (_options, say) => await breakParts(['throw', 'hang', 'heap'], say),
  kills: async (options, say) => await killAgainAndAgain('kills', plainCampaigns, { ...options, say }),
  journal: async (options, say) => await killAgainAndAgain('journal', journalCampaigns, { ...options, say }),
  wide: async (options, say) =>
    await killAgainAndAgain('wide', wideCampaigns(options.threads || 32), { ...options, say }),
  starts: async ({ threads, starts }, say) => await startAgainAndAgain({ threads: threads || 64, starts }, say),
  memory: async ({ mib }, say) => await loadWithinLimit(mib, say),
  retries: async (options, say) => await killWhileMessagesFail({ ...options, say }),
  hostile: async (options, say) => await beHostile({ ...options, say })
}
