/** In a flow (a tree of jobs), finds the buried descendant that made a job fail. It is often in another tube. */
import { isDenial } from '../../client/errors/broker-error.ts'
import type { JobClient } from '../../client/jobs/job-client.ts'
import { commandLine, type TargetFlags } from '../command-line.ts'

/** Finds the buried job that made job `id` fail. Returns a hint on rerunning it, to append to a message, or ''. */
export async function buriedAdvice (client: JobClient, id: number, target: TargetFlags): Promise<string> {
  const [children = []] = await client.children([id])
  const buried = children.find(({ state }) => state === 'buried')
  if (buried !== undefined) {
    const kick = commandLine(`jobs kick --id ${buried.id}`, target)
    return `; job ${buried.id} of tube ${buried.tube} is buried, and runs again with: ${kick}`
  }
  const failed = children.find(({ state }) => state === 'failed')
  return failed === undefined ? '' : await buriedAdvice(client, failed.id, target)
}

/** Returns {@link buriedAdvice} for a tube's first failed job, or '' if the client lacks the right to read it. */
export async function buriedAdviceForTube (client: JobClient, tube: string, target: TargetFlags): Promise<string> {
  try {
    const [job] = await client.first(tube, 'failed', 1)
    return job === undefined ? '' : await buriedAdvice(client, job.id, target)
  } catch (error) {
    if (isDenial(error)) return ''
    throw error
  }
}
