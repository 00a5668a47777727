/**
 * Finds the package's own files. This module lies two folders below the package's root, and so does every bundle that
 * contains it, so the same relative paths work in the sources and in the build.
 */

/** The modules that another thread or process loads. The build lists them in tsconfig.build.json or as bundles. */
type Entry =
  'broker/archive/archive-job' |
  'broker/reactor-thread' |
  'cli/bench/load-thread' |
  'cli/bench/scaling/keeper' |
  'cli/main' |
  'console/main' |
  'runtime/threads/offload-entry' |
  'storage/maintenance/cleaner-job' |
  'storage/maintenance/scan-job'

// Bundlers would take `new URL(…, import.meta.url)` for an asset to copy.
const ownUrl = import.meta.url

export const runsFromSources = (): boolean => ownUrl.endsWith('.ts')

/** @param path  relative to the folder of package.json */
export const packageFile = (path: string): URL => new URL(`../../${path}`, ownUrl)

/** Code that runs from the sources spawns the build only if the test runner has declared that it is up to date. */
export function entryUrl (entry: Entry): URL {
  const spawnsSources = runsFromSources() && process.env.CURRENT_RINGMQ_BUILD !== packageFile('dist').href
  return packageFile(spawnsSources ? `src/${entry}.ts` : `dist/${entry}.js`)
}
