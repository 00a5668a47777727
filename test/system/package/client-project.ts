/** A user's project that has only `ringmq-client`, installed from its file. */
import { join } from 'node:path'
import { Project } from '../platforms/project.ts'
import { environment, npm, root, run } from './kit.ts'

export async function clientProject (): Promise<Project> {
  const project = new Project()
  const pack = [join(root, 'scripts/pack-client.mjs'), project.folder]
  const { stdout } = await run(process.execPath, pack, { env: environment })
  await npm(project.folder, 'install', stdout.trim())
  return project
}
