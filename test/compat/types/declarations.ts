/** The declaration files of several versions in one compiler, so that they share the types of Node.js. */
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import ts from 'typescript'
import { projectRoot } from '../../support/folders.ts'

/** Maps the name that a program imports to its declaration file. */
export type EntryPoints = Readonly<Record<string, string>>

/** @param folder  contains the declarations, as `dist` does */
export const entryPointsIn = (folder: string): EntryPoints => ({
  ringmq: join(folder, 'index.d.ts'),
  'ringmq/client': join(folder, 'client/index.d.ts'),
  'ringmq/jobs': join(folder, 'jobs/index.d.ts')
})

/** @param folder  lies inside the project, so that the declarations find its packages */
export async function emitDeclarations (root: string, folder: string): Promise<EntryPoints> {
  const compiler = join(projectRoot, 'node_modules/typescript-native/bin/tsc')
  const flags = ['-p', 'tsconfig.build.json', '--noCheck', '--emitDeclarationOnly', '--outDir', folder]
  await promisify(execFile)(process.execPath, [compiler, ...flags], { cwd: root })
  return entryPointsIn(folder)
}

export const compile = (versions: readonly EntryPoints[]): ts.Program =>
  ts.createProgram(versions.flatMap(version => Object.values(version)), {
    strict: true,
    target: ts.ScriptTarget.ESNext,
    module: ts.ModuleKind.NodeNext,
    lib: ['lib.esnext.d.ts'],
    types: [],
    typeRoots: [join(projectRoot, 'node_modules/@types')]
  })
