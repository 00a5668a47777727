/** Translates the replies of the job queue's leader into beanstalkd responses. */
import type { JobDone, JobFound, JobsKicked, JobsPut, TubesListed } from '../../actors/jobs/messages.ts'
import { metrics } from '../../base/metrics/metrics.ts'
import type { Reply } from '../../runtime/actor.ts'
import { responses, words, type ResponseText } from './response-text.ts'
import type { Command } from './commands.ts'
import type { ClientHost } from './client-host.ts'
import { jobStats, serverStats, tubeStats, yamlTubes } from './stats.ts'

/** The response of each command when it succeeds. */
const done = {
  delete: responses.deleted,
  release: responses.released,
  bury: responses.buried,
  touch: responses.touched,
  'kick-job': responses.kicked,
  'pause-tube': responses.paused
} as const

/** @param reply  a reply without an error code */
export function writeResponse (text: ResponseText, name: Command['name'], reply: Reply, host: ClientHost): void {
  switch (reply.kind) {
    case 'jobs-put':
      host.metrics.add(metrics.jobsPut)
      text.bytes(words.inserted).number((reply as JobsPut).ids[0]!).end()
      break
    case 'job-done':
      text.bytes((reply as JobDone).isDone ? done[name as keyof typeof done] : responses.notFound)
      break
    case 'jobs-kicked':
      text.bytes(words.kicked).number((reply as JobsKicked).count).end()
      break
    case 'job-found': {
      const [job] = (reply as JobFound).jobs
      if (job === undefined || job.state === 'done') text.bytes(responses.notFound)
      else if (name === 'stats-job') text.bytes(Buffer.from(yamlResponse(jobStats(job, host.wallMs()))))
      else text.job(words.found, job.id, job.body)
      break
    }
    case 'tubes-listed': {
      const { tubes } = reply as TubesListed
      if (name === 'stats') text.bytes(Buffer.from(yamlResponse(serverStats(tubes, host.stats()))))
      else if (name === 'list-tubes') text.bytes(Buffer.from(yamlResponse(yamlTubes(tubes.map(tube => tube.name)))))
      else text.bytes(tubes.length === 0 ? responses.notFound : Buffer.from(yamlResponse(tubeStats(tubes[0]!))))
      break
    }
  }
}

export const yamlResponse = (text: string): string => `OK ${Buffer.byteLength(text)}\r\n${text}\r\n`
