/** Installs the runtimes and tools of the targets. Those from npm are kept in .peers/platforms. */
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { npm, root, run } from '../package/kit.ts'

const cache = join(root, '.peers/platforms')

/**
 * Installs npm packages unless they are cached, also those for another system or processor.
 * @param packages  each with an exact version
 * @returns their folder `node_modules`
 */
export async function npmTools (...packages: string[]): Promise<string> {
  const folder = join(cache, packages.join('+').replaceAll('/', '-'))
  if (!existsSync(folder)) {
    mkdirSync(cache, { recursive: true })
    // The folder gets its name only when it is complete, because another test may want the same packages.
    const draft = mkdtempSync(`${folder}.`)
    try {
      writeFileSync(join(draft, 'package.json'), '{ "private": true }')
      await npm(draft, 'install', '--force', '--ignore-scripts', ...packages)
      renameSync(draft, folder)
    } catch (error) {
      rmSync(draft, { recursive: true, force: true })
      if (!existsSync(folder)) throw error
    }
  }
  return join(folder, 'node_modules')
}

/** The first version that `engines` in package.json allows. */
export const oldestNode = '22.15.0'
/** The version that the Dockerfile names. Raise both once `npm run trial newest` passes on a later one. */
export const imageNode = '26.15.1'

/** @param system  such as `linux-arm64` or `win-x64` @returns the path of the executable */
export async function installNode (version: string, system = `linux-${process.arch}`): Promise<string> {
  const name = `node-${system}`
  return join(await npmTools(`${name}@${version}`), name, 'bin', system.startsWith('win') ? 'node.exe' : 'node')
}

/** Installs Debian's packages if any of them is missing, which needs root. */
export async function debianTools (...packages: string[]): Promise<void> {
  if (await run('dpkg', ['--status', ...packages]).then(() => true, () => false)) return
  const options = { env: { ...process.env, DEBIAN_FRONTEND: 'noninteractive' }, timeout: 1_800_000 }
  const flags = ['-qqy', '-o', 'DPkg::Lock::Timeout=300']
  await run('apt-get', [...flags, 'update'], options)
  await run('apt-get', [...flags, 'install', '--no-install-recommends', ...packages], options)
}
