/**
 * Runs the `ringmq` command of a checkout, for `npm start` and `npm run ringmq`.
 *
 * The start script in package.json suits two shells. Debian's sh passes no signal to its child, so the script defines a
 * function there that replaces the shell with Node.js. To cmd.exe, that definition is only arguments of `node -e 0`.
 */
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { hasBuildTools, isCurrent, root, useCurrentBuild } from './build/current.mjs'

if (hasBuildTools()) useCurrentBuild()
const isBuilt = hasBuildTools() || isCurrent()
if (!isBuilt) await import('./node-version.cjs')
process.argv[1] = join(root, isBuilt ? 'dist/cli/main.js' : 'src/cli/main.ts')
await import(pathToFileURL(process.argv[1]).href)
