/** Turns the rights that a route states in words into ACLs on blue's names. Words that it cannot read fail the test. */
import assert from 'node:assert'
import { aclsOfRole, clusterPattern, literal, type Pattern, patternOf } from '../../../src/cli/acl/roles.ts'
import { retryNames } from '../../../src/client/retries/retry-names.ts'
import type { Acl } from '../../../src/index.ts'
import { blue } from './teams.ts'

export type Right = Omit<Acl, 'principal'>

const own = `${blue}*`
const [topic, group, tube] = [patternOf('Topic', own), patternOf('Group', own), patternOf('Topic', `:tube:${own}`)]

const resources: Readonly<Record<string, readonly Pattern[]>> = {
  'the topic': [topic],
  'its topics': [topic],
  'its messages': [topic],
  'its settings': [topic],
  'the topic or the cluster': [topic],
  'the topic or tube': [topic, tube],
  'the group': [group],
  'the group and the topic': [group, topic],
  'the group and the topics': [group, topic],
  'the group and its topics': [group, topic],
  'the dead-letter topic': [literal('Topic', retryNames(blue, blue).deadLetters)],
  'the transactional id': [patternOf('TransactionalId', own)],
  'the tube': [tube],
  'every tube': [tube],
  'the tube, or Alter to kick': [tube],
  "the job's tube, and on those of its children": [tube],
  "the tube, or Write for the schedule's owner": [tube],
  "a quota's topics or tubes, or on the cluster": [clusterPattern],
  'the cluster': [clusterPattern],
  'the cluster about others': [clusterPattern],
  'the settings': [clusterPattern],
  'the cluster and on all groups': [clusterPattern, literal('Group', '*')],
  'the topic, group or tube of a series, and on the cluster for those of brokers and threads': [topic]
}

const operation = '(?:Read|Write|Create|Delete|Alter|Describe)(?:Configs)?'
const nextClause = new RegExp(`; |, (?:and )?(?=${operation})`)
const clause = new RegExp(`^(${operation}(?: and ${operation})?) (?:on|for) (.+)$`)

export function rightsOf ({ right, path }: { readonly right: string, readonly path: string }): Right[] {
  if (right === 'those of the role `redrive`') {
    return aclsOfRole('redrive', { principal: '', topic: [blue], group: [blue] }).map(({ principal, ...rest }) => rest)
  }
  if (right.startsWith('Read on the tube with a token; otherwise Alter, or Delete to delete or cancel')) {
    return [{
      operation: /(delete|cancel)$/.test(path) ? 'Delete' : /(bury|kick)$/.test(path) ? 'Alter' : 'Read',
      ...tube
    }]
  }
  return right.split(nextClause).filter(text => !text.startsWith('none')).flatMap(text => {
    const [, operations, names] = clause.exec(text) ?? assert.fail(`cannot read the right "${text}"`)
    const patterns = resources[names!] ?? assert.fail(`cannot read the resource "${names}"`)
    return operations!.split(' and ').flatMap(operation => patterns.map(one => ({ operation, ...one }) as Right))
  })
}
