/** The recorded responses of a real beanstalkd to the scripts. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

const pathOf = (script: string): string =>
  join(import.meta.dirname, 'transcripts', `${script.replaceAll(/\W+/g, '-')}.txt`)

/** Leaves out what is different in each process; of an `OK` then also its size. */
export const comparable = (transcript: string): string =>
  transcript
    .replaceAll(
      /\\n(total-connections|pid|rusage-utime|rusage-stime|uptime|id|hostname|os|platform): [^\\]*(?=\\n(?:pid|version|rusage|uptime|binlog|hostname|os|platform|\\r|$))/g,
      '\\n$1: …'
    )
    .replaceAll(/OK \d+(?=.*\\npid: )/g, 'OK …')

/** Returns it as {@link comparable} makes it. */
export const readTranscript = (script: string): string => readFileSync(pathOf(script), 'utf8')

export function writeTranscript (script: string, transcript: string): void {
  writeFileSync(pathOf(script), comparable(transcript))
}
