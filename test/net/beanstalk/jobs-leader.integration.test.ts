/**
 * Clients of beanstalkd's protocol, a real network actor, and jobs in the memory of an actor that leads them or does
 * not.
 */
import t, { type Test } from 'tap'
import type { JobRequest } from '../../../src/actors/partition/jobs/messages.ts'
import type { TopicImage } from '../../../src/actors/controller/messages.ts'
import { plainJobsListener } from '../../support/listeners.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import type { NodeId, TopicId } from '../../../src/base/ids.ts'
import { jobsTopic } from '../../../src/protocol/domain/internal-topics.ts'
import { silentLogger } from '../../../src/base/logging/logger.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import { JobsLeader } from '../../../src/net/beanstalk/jobs-leader.ts'
import { JobsServer } from '../../../src/net/beanstalk/jobs-server.ts'
import { Listener } from '../../../src/net/listener.ts'
import type { Message } from '../../../src/runtime/actor.ts'
import { MemoryLeader } from './memory-leader.ts'
import { play } from './play.ts'
import { scripts } from './scripts.ts'
import { readTranscript } from './transcripts.ts'
import {
  brokerImage,
  clusterImage,
  NetworkKit,
  ownNode,
  partitionId,
  partitionImage,
  type AnyMessage,
  type React
} from '../network-kit.ts'
import { until } from '../../support/until.ts'

const jobsImage = (leader: number = ownNode): TopicImage => ({
  name: jobsTopic.name,
  id: 'f'.repeat(32) as TopicId,
  config: {},
  partitions: [partitionImage({ actor: leader === ownNode ? partitionId : 0, leader })]
})

/** Answers as a leader does, unless `rejects` says that it is none. */
function leading (rejects: (message: AnyMessage) => boolean = () => false): React {
  const leader = new MemoryLeader(() => performance.now())
  return (message, out) => {
    const { replyTo, correlation } = message
    if (replyTo === undefined) leader.tell(message as never)
    else if (rejects(message)) {
      out.tell(
        replyTo,
        { kind: 'job-done', correlation, errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER, isDone: false } as Message
      )
    } else {
      leader.ask(message as unknown as JobRequest, reply => out.tell(replyTo, { ...reply, correlation } as Message))
    }
  }
}

async function open (t: Test, options: Parameters<typeof NetworkKit.open>[1]): Promise<number> {
  return await listen(t, await NetworkKit.open(t, { ...options, links: partitionId }))
}

async function listen (t: Test, kit: NetworkKit): Promise<number> {
  const server = new JobsServer(
    {
      connectionsMax: 10,
      jobBytesMax: 65535,
      memoryBytes: 1 << 20,
      process: { id: '', host: { name: '', os: '', platform: '' } },
      uptimeSeconds: () => 0,
      wallMs: () => 0,
      total: (metric, index) => kit.metrics.at(metric, index)
    },
    {
      io: new JobsLeader(kit.kafka.gateway, seededRandom(1), silentLogger),
      memory: kit.kafka.gateway.memory,
      metrics: kit.metrics,
      logger: silentLogger
    }
  )
  kit.kafka.gateway.attach(server)
  const listener = await Listener.listen({
    host: '127.0.0.1',
    port: 0,
    reusePort: false,
    onError: () => {},
    accept: (handle, remote) => server.accept(handle, remote, plainJobsListener)
  })
  t.teardown(() => listener.close())
  return listener.port
}

t.test('commands reach the leader, and answers come back', async t => {
  for (const name of ['many commands at once', 'tubes exist as long as somebody needs them', 'malformed lines']) {
    const port = await open(t, { react: leading(), topics: [jobsImage()] })
    t.equal(await play(port, scripts[name]!), readTranscript(name), name)
  }
})

t.test('what a leader refuses that leads no more is asked again, with the same token', async t => {
  const requested: AnyMessage[] = []
  const rejects = (message: AnyMessage): boolean => {
    requested.push({ ...message })
    return requested.filter(({ kind }) => kind === message.kind).length < 3
  }
  const port = await open(t, { react: leading(rejects), topics: [jobsImage()] })
  const transcript = await play(
    port,
    `
    a put 0 0 60 5~hello
    a reserve-with-timeout 60
    a delete 1`
  )
  t.match(transcript, /INSERTED 1\\r\\n"\n.*\n.*RESERVED 1 5\\r\\nhello\\r\\n"\n.*\n.*DELETED/)
  const claims = requested.filter(({ kind }) => kind === 'claim-jobs')
  t.equal(claims.length, 3)
  t.equal(new Set(claims.map(({ token }) => token)).size, 1)
  t.ok(claims.at(-1)!.waitMs < claims[0]!.waitMs, 'and what is left of its time')
})

t.test('the jobs of a worker that leaves are given back, though the leader changes at this moment', async t => {
  let requested = 0
  const port = await open(t, {
    react: leading(({ kind }) => kind === 'abandon-jobs' && ++requested < 3),
    topics: [jobsImage()]
  })
  t.match(
    await play(port, 'a put 0 0 60 1~x\na reserve\na leave\nb reserve-with-timeout 10'),
    /b reserve.*\n.*RESERVED 1 1/
  )
})

t.test('the first command makes the topic; later ones wait for its leader', async t => {
  const made: string[] = []
  const port = await open(t, {
    react: leading(),
    controller: (message, out) => {
      const { kind, replyTo, correlation, name } = message as AnyMessage
      if (kind !== 'create-internal-topic') return
      made.push(name)
      out.tell(0 as never, { kind: 'metadata-changed', topics: [jobsImage()], deleted: [], cluster: null } as Message)
      out.tell(
        replyTo,
        { kind: 'topics-created', correlation, results: [{ name, errorCode: 0, errorMessage: null }] } as Message
      )
    }
  })
  const transcript = await play(port, 'a use fax\na*3 stats-tube fax~put 0 0 0 1~x~put 0 0 0 1~y')
  t.match(transcript, /INSERTED 1.*\n.*INSERTED 2/)
  t.match(transcript, /current-using: 1/, 'it learns what clients said before it led')
  t.same(made, [jobsTopic.name])
})

t.test('jobs that another broker leads are asked for through the links', async t => {
  const leads = leading()
  const requested: AnyMessage[] = []
  const links: React = (message, out) => {
    const { body, message: notice, replyTo, correlation, ...rest } = message
    requested.push({ ...rest, requested: (body ?? notice).kind })
    leads(body === undefined ? notice : { ...body, replyTo, correlation }, out)
  }
  const port = await open(t, {
    react: links,
    topics: [jobsImage(2)],
    cluster: clusterImage([brokerImage(ownNode), brokerImage(2 as NodeId)])
  })
  t.match(
    await play(port, 'a put 0 0 60 1~x\na reserve\na delete 1'),
    /INSERTED 1.*\n.*\n.*RESERVED 1 1.*\n.*\n.*DELETED/
  )
  const to = { to: 102, group: `${'f'.repeat(32)}-0` }
  t.match(
    requested.filter(({ kind }) => kind === 'ask-partition'),
    ['put-jobs', 'claim-jobs', 'finish-job'].map(kind => ({ ...to, requested: kind }))
  )
  t.match(requested.find(({ kind }) => kind === 'tell-partition'), { ...to, requested: 'use-tubes' })
})

t.test('requests leave a silent leader when another one leads', async t => {
  const leads = leading()
  const outstanding: string[] = []
  const links: React = ({ to, body, message: notice, replyTo, correlation }, out) => {
    if (to !== 102) leads(body === undefined ? notice : { ...body, replyTo, correlation }, out)
    else if (body !== undefined) outstanding.push(body.kind)
  }
  const cluster = clusterImage([ownNode, 2, 3].map(node => brokerImage(node as NodeId)))
  const kit = await NetworkKit.open(t, { react: links, links: partitionId, topics: [jobsImage(2)], cluster })
  const port = await listen(t, kit)
  const [worker, producer] = [play(port, 'a reserve'), play(port, 'a put 0 0 60 4~lost')]
  await until(() => outstanding.length === 2)
  kit.kafka.gateway.metadata.replace(
    [{ ...jobsImage(), partitions: [partitionImage({ leader: 3, term: 2 })] }],
    cluster
  )
  t.match(await producer, /INTERNAL_ERROR/, 'a put may have been stored, and is not repeated')
  await play(port, 'a put 0 0 60 1~x')
  t.match(await worker, /RESERVED 1 1/)
})
