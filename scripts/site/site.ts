/** Builds and serves the manual's site. VitePress and its settings are in site/, apart from the project's packages. */
import { execFileSync, execSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import type { AddressInfo } from 'node:net'
import { dirname, join } from 'node:path'
import { serve } from '@hono/node-server'
import { serveStatic } from '@hono/node-server/serve-static'
import { Hono } from 'hono'
import { sitePathOf } from './contents.ts'
import { adapt } from './markdown.ts'
import { readSections } from './search/sections.ts'

export const htmlFolder = 'site/dist/html'

function write (path: string, content: string | Buffer): void {
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, content)
}

function install (): void {
  const lock = readFileSync('site/package-lock.json')
  const installed = 'site/node_modules/.installed-lock.json'
  if (existsSync(installed) && lock.equals(readFileSync(installed))) return
  execSync('npm ci --include=dev', { cwd: 'site', stdio: 'inherit' })
  write(installed, lock)
}

/** @param base  the site's path on its host, with a slash at both ends */
export function buildSite (base: string, repository?: string): void {
  install()
  rmSync('site/dist', { recursive: true, force: true })
  const files = new Set(globSync(['*.md', 'docs/**/*.{md,png,svg}']).map(path => path.replaceAll('\\', '/')))
  for (const file of files) {
    const bytes = readFileSync(file)
    const content = file.endsWith('.md') ? adapt(file, String(bytes), files, repository) : bytes
    write(join('site/dist/pages', sitePathOf(file)), content)
  }
  write('site/dist/sections.json', JSON.stringify(readSections()))
  const vitepress = 'site/node_modules/vitepress/bin/vitepress.js'
  execFileSync(process.execPath, [vitepress, 'build', 'site', '--base', base], { stdio: 'inherit' })
}

/** VitePress has a server too, but it listens on every interface. */
export async function serveSite (base: string, port: number): Promise<{ url: string, close: () => void }> {
  const app = new Hono()
    .use(`${base}*`, serveStatic({ root: htmlFolder, rewriteRequestPath: path => path.slice(base.length - 1) }))
    .notFound(context => context.html(readFileSync(join(htmlFolder, '404.html'), 'utf8'), 404))
  const server = serve({ fetch: app.fetch, hostname: '127.0.0.1', port })
  await once(server, 'listening')
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}${base}`, close: () => server.close() }
}
