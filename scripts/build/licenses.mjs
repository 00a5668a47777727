/** The licences of bundled packages demand that their notices come with the bundle. */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'

/** Writes licenses.txt into `folder`, for the packages that the bundled files at `paths` belong to. */
export function writeLicenses (root, paths, folder) {
  const packageOf = path => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path.replaceAll('\\', '/')) ?? []
  const notices = [...new Set(paths.flatMap(packageOf))].sort().map(path => {
    const read = name => readFileSync(resolve(root, path, name), 'utf8')
    const { name, version } = JSON.parse(read('package.json'))
    const notice = read(readdirSync(resolve(root, path)).find(file => /^licen[cs]e/i.test(file)))
    return `${name} ${version}\n\n${notice.trim()}\n`
  })
  writeFileSync(join(folder, 'licenses.txt'), notices.join(`\n${'-'.repeat(80)}\n\n`))
}
