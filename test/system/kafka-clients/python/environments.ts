/** The virtual environments of all Python programs in the tests. */
import { join } from 'node:path'
import { projectRoot } from '../../../support/folders.ts'
import { installMsMax, installOnce, textOf } from '../../../support/programs/install-once.ts'
import { runProgram } from '../../../support/process-stats.ts'

const requirements = {
  python: 'test/system/kafka-clients/python/requirements.txt',
  'ecosystem-python': 'test/system/stream-processors/python/requirements.txt',
  'kafka-python-2': 'test/system/stream-processors/python/requirements-kafka-python-2.txt',
  schemathesis: 'test/console/api/contract/requirements.txt'
}
type Environment = keyof typeof requirements
export const environments = Object.keys(requirements) as Environment[]

/** It installs packages with a fraction of pip's CPU time. */
const uvRequirement = 'uv==0.13.8'
const limit = { withinMs: installMsMax }
const interpreterIn = (folder: string): string => join(folder, 'bin', 'python')

/** Returns the interpreter of the environment .peers/NAME, which is created anew whenever its requirements change. */
export async function pythonEnvironment (name: Environment): Promise<string> {
  // The installation compiles no module, so the programs that this process starts must cache those that they import.
  delete process.env.PYTHONDONTWRITEBYTECODE
  const file = join(projectRoot, requirements[name])
  const environment = await installOnce(name, [textOf(file)], async folder => {
    await runProgram('python3', ['-m', 'venv', '--without-pip', folder], limit)
    await runProgram(await uv(), ['pip', 'install', '-q', '--python', interpreterIn(folder), '-r', file], limit)
  })
  return interpreterIn(environment)
}

async function uv (): Promise<string> {
  const environment = await installOnce('uv', [uvRequirement], async folder => {
    await runProgram('python3', ['-m', 'venv', folder], limit)
    await runProgram(interpreterIn(folder), ['-m', 'pip', 'install', '-q', uvRequirement], limit)
  })
  return join(environment, 'bin', 'uv')
}
