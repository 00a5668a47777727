/**
 * Builds the manual's site in site/dist/html, and serves it on 127.0.0.1. The first run installs VitePress in site/.
 *
 *   --port N          the server's port, by default 4173
 *   --build-only      starts no server
 *   --base PATH       the site's path on its host, by default /
 *   --repository URL  the address below which the repository's files are shown; on GitHub it ends with /blob/main.
 *                     Without it, the site names source files and examples instead of linking to them.
 */
import { posix } from 'node:path'
import { parseArgs } from 'node:util'
import { buildSite, serveSite } from './site.ts'

const { values } = parseArgs({
  options: {
    port: { type: 'string', default: '4173' },
    'build-only': { type: 'boolean' },
    base: { type: 'string', default: '/' },
    repository: { type: 'string' }
  }
})
if (values.repository && !/^https?:\/\//.test(values.repository)) {
  throw new Error('--repository must begin with https:// or http://')
}

const base = posix.join('/', values.base, '/')
buildSite(base, values.repository)
if (!values['build-only']) console.log(`The manual is at ${(await serveSite(base, Number(values.port))).url}`)
