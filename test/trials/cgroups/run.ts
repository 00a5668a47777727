/**
 * `npm run trial cgroups -- [CASE...]` fills a broker with jobs in real cgroups of 512 MiB. The broker must refuse
 * jobs, answer `/health` throughout, survive, and accept jobs again after a drain or with a raised limit.
 *
 * - **`max`:** The broker starts under its own hard limit. Once it is full, its console must start.
 * - **`hidden`:** The limit is on a parent that the broker cannot see. Version 2 then needs `memory_limit`.
 * - **`changes`:** The broker starts without a limit. Its own is lowered and raised, and then its parent's.
 * - **`restart`:** The full broker stops, which writes a snapshot of its jobs, and starts again.
 * - **`high`:** The broker starts under `memory.high` without swap, which is raised and lowered. This needs version 2.
 * - **`swap`:** A parent's `memory.high` and a little swap add up to the limit. This needs version 2 and swap.
 *
 * The trial needs root, and uses the version of cgroups that this machine has. `npm run trial machine cgroups` runs it
 * on version 2, with swap, and `--cases` chooses among the cases there.
 */
import { useCurrentBuild } from '../../../scripts/build/current.mjs'

useCurrentBuild()
await import('./cases.ts')
