/** Shows that the programs and their model find faults, on a release that is known to have some. */
import t from 'tap'
import { hasCommit } from '../../support/earlier-commit.ts'
import { type Failure, failuresOf } from './kit.ts'
import type { Group, Step } from './program.ts'

const commit = '2ec2ec71'

interface Fault {
  readonly rule: string
  /** What the program must contain. */
  readonly group?: (group: Group) => boolean
  readonly step?: (step: Step) => boolean
}

const hasPattern = ({ topics }: Group): boolean => topics.includes('pattern')
const faults: Readonly<Record<string, Fault>> = {
  "a message that cancels leaves its key's partition without a warning": {
    rule: 'KeyKeepsPartition',
    step: step => 'cancel' in step
  },
  'an awaited message with delay: 0 is overtaken': {
    rule: 'SendsKeepOrder',
    step: step => step.do === 'crowd' && step.messages.some(({ delay }) => delay === 0)
  },
  'the default maximum cuts the first delay of a retry': {
    rule: 'RetryWaits',
    group: ({ initialDelay = 0, mode }) => initialDelay > 30_000 && mode !== 'wait'
  },
  'a pattern misses a new topic after the old one was deleted': {
    rule: 'NothingIsMissed',
    group: group => hasPattern(group) && group.start === 'latest',
    step: step => step.do === 'delete'
  },
  'a pause resets the attempts of a message that is retried in place': {
    rule: 'AttemptsCount',
    group: ({ mode }) => mode === 'wait',
    step: step => step.do === 'pause'
  },
  "a pattern strands a deleted topic's retries": {
    rule: 'RetriesRun',
    group: hasPattern,
    step: step => step.do === 'delete'
  }
}

const shows = ({ rule, group, step }: Fault, { rule: broken, program: { groups, steps } }: Failure): boolean =>
  broken === rule && (group === undefined || groups.some(group)) && (step === undefined || steps.some(step))

t.test('the programs find the faults of version 0.4.0', { skip: !hasCommit(commit), timeout: 600_000 }, async t => {
  const flags = ['--without', 'policy,conflict', '--shrink', '0']
  const failures = await failuresOf('--commit', commit, '--count', '250', ...flags)
  for (const [title, fault] of Object.entries(faults)) t.ok(failures.some(failure => shows(fault, failure)), title)
  const seeds = new Set(failures.map(({ seed }) => seed))
  t.strictSame(await failuresOf('--seed', [...seeds].join(), ...flags), [], 'the same programs pass today')
})
