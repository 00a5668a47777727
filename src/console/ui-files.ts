/**
 * Serves the console's page at /ui. The files are the same for every caller and contain no data, so they need no login.
 */
import { readFile } from 'node:fs/promises'
import { Hono } from 'hono'
import { etag } from 'hono/etag'
import { packageFile } from '../base/package-files.ts'

const folder = packageFile('dist/ui/')

const assetTypes = new Map([
  ['console.js', 'text/javascript; charset=utf-8'],
  ['console.css', 'text/css; charset=utf-8'],
  ['icon.svg', 'image/svg+xml'],
  ['licenses.txt', 'text/plain; charset=utf-8']
])

/** The page shows untrusted message content, so this policy lets it run and load nothing but its own files. */
const contentSecurityPolicy = [
  "default-src 'none'",
  ...['script', 'style', 'img', 'connect'].map(kind => `${kind}-src 'self'`),
  ...['frame-ancestors', 'base-uri', 'form-action', 'trusted-types'].map(directive => `${directive} 'none'`),
  "require-trusted-types-for 'script'"
].join('; ')

const headers = {
  'content-security-policy': contentSecurityPolicy,
  'x-content-type-options': 'nosniff',
  'referrer-policy': 'same-origin',
  'cross-origin-resource-policy': 'same-origin',
  // Always revalidate. File names have no hash, as in a rolling upgrade each request may reach a different release.
  'cache-control': 'no-cache'
}

export const ui = new Hono()
  .use('/ui/*', etag())
  .get('/ui/assets/:name', context => {
    const name = context.req.param('name')
    const type = assetTypes.get(name)
    return type === undefined ? context.notFound() : fileResponse(name, type)
  })
  // Serve index.html for every other path, because the single-page app chooses its screen from the URL.
  .get('/ui/*', ({ req }) => fileResponse('index.html', 'text/html; charset=utf-8', page => relativeTo(req.path, page)))

/** Makes the page's addresses relative, so that it works both directly and under any prefix of a proxy. */
const relativeTo = (path: string, page: string): string =>
  page.replaceAll('"/ui/', `"${'../'.repeat(path.split('/').length - 2)}ui/`)

async function fileResponse (name: string, type: string, edit?: (text: string) => string): Promise<Response> {
  try {
    const bytes = await readFile(new URL(name, folder))
    return new Response(edit?.(bytes.toString()) ?? bytes, { headers: { ...headers, 'content-type': type } })
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
    return new Response("The console's page is not built. Run `npm ci` or `npm run build:ui` in RingMQ's folder.\n", {
      status: 503,
      headers: { ...headers, 'content-type': 'text/plain; charset=utf-8' }
    })
  }
}
