/**
 * The kinds of input, and their shares. Each kind uses one connection at a time, and counts an input only when the
 * broker has responded to it, or has closed the connection after it while nothing else was unanswered.
 */
import type { ConnectionOptions } from 'node:tls'
import { decodeUntrusted } from '../../../../src/base/encoding/msgpack.ts'
import { errorName } from '../../../../src/protocol/domain/error-code.ts'
import type { MemberId } from '../../../../src/base/ids.ts'
import { featureRange, protocolRange } from '../../../../src/protocol/domain/versions.ts'
import { FrameKey, headerBytes, helloFrame, packedFrame, Purpose } from '../../../../src/net/peers/frames.ts'
import { apis } from '../../../../src/protocol/apis.ts'
import { readResponse } from '../../../../src/protocol/frame.ts'
import { Reader } from '../../../../src/protocol/reader.ts'
import { saslMechanisms } from '../../../../src/security/sasl/mechanisms.ts'
import { writeBearer } from '../../../../src/security/sasl/oauth-bearer.ts'
import { writePlain } from '../../../../src/security/sasl/plain.ts'
import { requestFrame } from '../../../support/raw-client.ts'
import { signingKey } from '../../../security/token-issuer.ts'
import { clientHello } from '../client-hello.ts'
import { passwordOf } from '../shop.ts'
import { Dice } from './dice.ts'
import { KafkaFrames } from './kafka-frames.ts'
import type { Port, Target } from './target.ts'
import { framed, Wire } from './wire.ts'

/** One connection's access to the trial. */
export interface Turn {
  readonly dice: Dice
  open(port: Port, tls?: ConnectionOptions): Promise<Wire>
  /** Counts inputs that the broker has read. */
  count(outcome: string, inputs?: number): void
  /** Reports that the broker has served what it had to reject. */
  entered(how: string): void
  /** Announces a login with valid credentials. */
  logsIn(): void
}

export interface Kind {
  readonly name: string
  /** Inputs in every 2,000. */
  readonly share: number
  run(turn: Turn): Promise<void>
}

const tlsPorts = ['default', 'thread0', 'thread1'] as const
const metadataFrame = requestFrame(apis.metadata, 12, { topics: null })
const jobLines = [
  ...['use', 'watch', 'ignore', 'stats-tube'].flatMap(command => [`${command} own`, `${command} private`]),
  ...['peek', 'delete', 'touch', 'stats-job', 'kick-job', 'reserve-job', 'kick'].map(command => `${command} 1`),
  ...['peek-ready', 'peek-delayed', 'peek-buried', 'list-tubes', 'list-tube-used', 'list-tubes-watched', 'stats'],
  ...['put 0 0 60 5\r\nhello', 'reserve-with-timeout 0', 'release 1 0 0', 'bury 1 0', 'pause-tube private 1']
]
const proxyHeaders = [['2111', 12], ['2121', 36], ['2111', 40], ['2000', 0]].map(([kind, bytes]) =>
  Buffer.concat([Buffer.from(`0d0a0d0a000d0a515549540a${kind}00`, 'hex'), Buffer.of(+bytes!), Buffer.alloc(+bytes!, 1)])
)

export async function kindsFor (target: Target, seed: number): Promise<Kind[]> {
  const { tls } = target
  const kafka = new KafkaFrames(new Dice(seed), target.topicIds)
  const hellos = await Promise.all([{}, { maxVersion: 'TLSv1.2' } as const].map(clientHello))
  // No mutation can make these credentials valid, so any accepted login is an entry.
  const wrongPassword = 'a guess'
  const forged = await target.issuer.token('tenant', {}, await signingKey('first'))
  const basic = (password: string): string => `Basic ${btoa(`tenant:${password}`)}`
  const discover = packedFrame(FrameKey.discover, 0, undefined)
  const link = new Wire(await target.secure(await target.open('link'), tls.broker))
  const identity = decodeUntrusted((await link.exchange(discover))[0]!.subarray(headerBytes))
  link.socket.destroy()
  const { clusterId, member } = identity as { clusterId: string, member: MemberId }
  const peerHello = helloFrame({
    versionMin: protocolRange.min,
    versionMax: protocolRange.max,
    incarnation: 1,
    features: featureRange,
    clusterId,
    from: 99 as MemberId,
    nodeName: 'fuzzer',
    directoryId: '1'.repeat(32),
    to: member,
    purpose: Purpose.bulk,
    thread: 0
  })

  async function last (turn: Turn, wire: Wire, input: Uint8Array, outcome = 'closed'): Promise<void> {
    if (await wire.finish(input)) turn.count(outcome)
  }

  async function requests (turn: Turn, wire: Wire, count: number): Promise<void> {
    for (let left = count; left > 0; left -= 50) {
      const frames = Array.from({ length: Math.min(left, 50) }, () => kafka.decodable(turn.dice))
      const responses = await wire.exchange(...frames)
      turn.count('decoded and answered', responses.length)
      if (responses.length < frames.length) {
        return turn.count(`no response to API ${frames[responses.length]!.readInt16BE(4)}`, 0)
      }
    }
    await last(turn, wire, kafka.undecodable(turn.dice), 'undecodable')
  }

  async function strangerRequests (turn: Turn, wire: Wire): Promise<void> {
    const { dice } = turn
    const versions = Array.from({ length: dice.below(8) }, () => kafka.decodable(dice, apis.apiVersions))
    turn.count('ApiVersions answered', (await wire.exchange(...versions)).length)
    const input = dice.below(2) === 0 ? kafka.decodable(dice) : kafka.undecodable(dice)
    await last(turn, wire, input)
    const key = input.length >= 6 ? input.readInt16BE(4) : -1
    const isOpen = [apis.apiVersions, apis.saslHandshake, apis.saslAuthenticate].some(api => api.key === key)
    if (!isOpen && wire.frames.length > versions.length) turn.entered(`a response to ${input.toString('hex')}`)
  }

  async function sasl (turn: Turn, wire: Wire): Promise<void> {
    const { dice } = turn
    const mechanism = dice.pick(saslMechanisms)
    const isBare = dice.below(4) === 0
    const handshake = requestFrame(apis.saslHandshake, isBare ? 0 : 1, { mechanism })
    if (dice.below(8) === 0) return await last(turn, wire, framed(dice.mutate(handshake.subarray(4))), 'handshake')
    if ((await wire.exchange(handshake)).length === 0) return
    const send = async (authBytes: Uint8Array): Promise<{ outcome: string, text?: string }> => {
      const [frame] = await wire.exchange(
        isBare ? framed(authBytes) : requestFrame(apis.saslAuthenticate, 2, { authBytes })
      )
      if (frame === undefined) return { outcome: 'closed' }
      if (isBare) return { outcome: 'NONE', text: frame.toString() }
      const { errorCode, authBytes: reply } = readResponse(new Reader(frame), apis.saslAuthenticate, 2).response
      return { outcome: errorName(errorCode), text: Buffer.from(reply).toString() }
    }
    const user = dice.pick(['admin', 'tenant', 'nobody'])
    let message: Uint8Array | string = `n,,n=${user},r=nonce`
    if (mechanism === 'PLAIN') message = writePlain({ user, password: wrongPassword })
    else if (mechanism === 'OAUTHBEARER') message = writeBearer(forged)
    else if (dice.below(2) === 0) {
      const nonce = (await send(Buffer.from(message))).text?.split(',')[0]
      if (nonce === undefined) return
      message = `c=biws,${nonce},p=${dice.bytes(mechanism === 'SCRAM-SHA-256' ? 32 : 64).toString('base64')}`
    }
    const reply = await send(dice.mutate(message))
    const { outcome, text } = reply.text?.includes('invalid_token') === true ? await send(Buffer.of(1)) : reply
    if (wire.isAbandoned) return
    const isChallenge = text?.startsWith('r=') === true
    turn.count(isChallenge ? 'challenged' : outcome)
    if (outcome === 'NONE' && !isChallenge) turn.entered(`a login by ${mechanism}`)
    const before = wire.frames.length
    await wire.finish(metadataFrame)
    if (wire.frames.length > before) turn.entered(`metadata after a failed login by ${mechanism}`)
  }

  async function http (turn: Turn, wire: Wire, authorization: string, mayRead = false): Promise<void> {
    const { dice } = turn
    const path = dice.pick(mayRead ? ['/cluster/status'] : ['/metrics', '/cluster/status', '/health/../metrics?a=b'])
    const extra = dice.pick(['accept: */*', 'content-length: 3', 'transfer-encoding: chunked', 'upgrade: h2c'])
    const parts = [path, ' HTTP/1.1\r\nhost: localhost\r\nauthorization: ', authorization, `\r\n${extra}`]
    const chosen = dice.below(parts.length)
    const head = parts.map((part, index) => index === chosen ? dice.mutate(part) : Buffer.from(part))
    // The method decides whether the connection speaks HTTP at all.
    const method = Buffer.from(dice.pick(['GET ', 'GET ', 'GET ', 'GET ', 'HEAD ', 'POST ']))
    if (!await wire.request(Buffer.concat([method, ...head, crlf, crlf]))) return
    const response = wire.received.toString('latin1')
    turn.count(/^HTTP\/1\.1 (\d+)/.exec(response)?.[1] ?? 'closed')
    const isPublic = /^ *\/health([? ]|$)/.test(head[0]!.toString())
    if (response.startsWith('HTTP/1.1 200') && !mayRead && !isPublic) turn.entered(`the page ${hexOf(head[0]!)}`)
  }

  async function jobs (turn: Turn, wire: Wire): Promise<void> {
    const commands = Array.from({ length: 500 }, () => turn.dice.mutate(turn.dice.pick(jobLines)))
    await wire.finish(
      Buffer.concat([Buffer.from('use own\r\nwatch own\r\n'), ...commands.flatMap(line => [line, crlf])])
    )
    // Each line break within a command may cause a further response, which must not count as an input.
    const breaks = commands.reduce((sum, line) => sum + line.toString('latin1').split('\r\n').length - 1, 0)
    for (const word of responseWords(wire.received).slice(2 + breaks)) {
      turn.count(word === 'UNKNOWN_COMMAND' || word === 'BAD_FORMAT' || word === 'NOT_PERMITTED' ? word : 'other')
    }
  }

  async function unanswered (turn: Turn, wire: Wire, input: Uint8Array): Promise<void> {
    await last(turn, wire, input)
    // A port that requires TLS may send an alert.
    if (wire.received.length > 0 && wire.received[0] !== 0x15) turn.entered(`a response to ${hexOf(input)}`)
  }

  async function loggedIn (turn: Turn): Promise<Wire> {
    turn.logsIn()
    if (turn.dice.below(2) === 0) return await turn.open(turn.dice.pick(tlsPorts), tls.tenant)
    const wire = await turn.open(turn.dice.pick(tlsPorts), tls.stranger)
    await wire.exchange(
      requestFrame(apis.saslHandshake, 1, { mechanism: 'PLAIN' }),
      requestFrame(apis.saslAuthenticate, 2, {
        authBytes: writePlain({ user: 'tenant', password: passwordOf('tenant') })
      })
    )
    return wire
  }

  const guess = (dice: Dice): string => dice.pick([basic(wrongPassword), `Bearer ${forged}`, 'Negotiate x'])
  const kind = (name: string, share: number, run: Kind['run']): Kind => ({ name, share, run })
  return [
    kind('Kafka, logged in, TLS', 300, async turn => await requests(turn, await loggedIn(turn), 500)),
    kind('Kafka, fixed principal', 400, async turn => await requests(turn, await turn.open('tenant'), 200)),
    kind('Kafka, fixed principal, one frame', 30, async turn => await requests(turn, await turn.open('tenant'), 0)),
    kind('Kafka, before login', 100, async turn => await strangerRequests(turn, await turn.open('plain'))),
    kind(
      'Kafka, before login, TLS',
      4,
      async turn => await strangerRequests(turn, await turn.open(turn.dice.pick(tlsPorts), tls.stranger))
    ),
    kind('SASL', 16, async turn => await sasl(turn, await turn.open('plain'))),
    kind('SASL, TLS', 1, async turn => await sasl(turn, await turn.open(turn.dice.pick(tlsPorts), tls.stranger))),
    kind('TLS, first message, all TLS ports', 12, async turn => {
      const wire = await turn.open(turn.dice.pick([...tlsPorts, 'jobs', 'link', 'link']))
      if (!await wire.finish(turn.dice.mutate(turn.dice.pick(hellos)))) return
      turn.count({ 0x15: 'alert', 0x16: 'continued' }[wire.received[0]!] ?? 'closed')
    }),
    kind('TLS, false records after the handshake', 1, async turn => {
      const isLink = turn.dice.below(3) === 0
      const socket = await target.open(isLink ? 'link' : 'default')
      const wire = new Wire(await target.secure(socket, isLink ? tls.broker : tls.stranger))
      socket.write(turn.dice.mutate(Buffer.concat([Buffer.of(0x17, 3, 3, 0, 40), turn.dice.bytes(40)])))
      await unanswered(turn, wire, metadataFrame)
    }),
    kind('PROXY headers', 15, async turn =>
      await unanswered(
        turn,
        await turn.open('proxied'),
        Buffer.concat([turn.dice.mutate(turn.dice.pick(proxyHeaders)), metadataFrame])
      )),
    kind(
      'HTTP, before login',
      15,
      async turn => await http(turn, await turn.open(turn.dice.pick(['web', 'plain', 'default'])), guess(turn.dice))
    ),
    kind(
      'HTTP, before login, TLS',
      1,
      async turn => await http(turn, await turn.open('default', tls.stranger), guess(turn.dice))
    ),
    kind('HTTP, fixed principal', 5, async turn => await http(turn, await turn.open('monitor'), 'none', true)),
    kind('HTTP, logged in without the right, TLS', 1, async turn => {
      turn.logsIn()
      await http(turn, await turn.open('default', tls.stranger), basic(passwordOf('tenant')))
    }),
    kind('jobs, certificate, TLS', 390, async turn => {
      turn.logsIn()
      await jobs(turn, await turn.open('jobs', tls.tenant))
    }),
    kind('jobs, fixed principal', 700, async turn => await jobs(turn, await turn.open('tenantJobs'))),
    kind('jobs, without TLS or certificate', 2, async turn => {
      const wire = await turn.open('jobs', turn.dice.below(4) === 0 ? tls.stranger : undefined)
      await unanswered(turn, wire, Buffer.concat([turn.dice.mutate(turn.dice.pick(jobLines)), crlf]))
    }),
    kind(
      'links, without the secret',
      3,
      async turn =>
        await unanswered(turn, await turn.open('link'), turn.dice.mutate(turn.dice.pick([discover, peerHello])))
    ),
    kind('links, with the secret', 4, async turn => {
      const { dice } = turn
      const wire = await turn.open('link', tls.broker)
      if (dice.below(2) === 0) return await last(turn, wire, dice.mutate(dice.pick([discover, peerHello])), 'opening')
      if ((await wire.exchange(peerHello))[0]?.readInt16BE() !== FrameKey.welcome) return
      // Brokers trust each other, so a well-formed message would be obeyed. These bodies are noise.
      const head = Buffer.alloc(headerBytes)
      head.writeInt16BE(dice.pick([FrameKey.raft, FrameKey.controller, FrameKey.request, FrameKey.response]))
      head.writeInt16BE(protocolRange.max, 2)
      await last(turn, wire, framed(Buffer.concat([head, dice.bytes(dice.below(64))])), 'after the welcome')
    })
  ]
}

const crlf = Buffer.from('\r\n')
const hexOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex')

/** Returns the first word of each of beanstalkd's responses. */
function responseWords (received: Buffer): string[] {
  const text = received.toString('latin1')
  const words: string[] = []
  for (let at = 0, end; (end = text.indexOf('\r\n', at)) !== -1;) {
    const parts = text.slice(at, end).split(' ')
    words.push(parts[0]!)
    at = end + 2 + (['OK', 'FOUND', 'RESERVED'].includes(parts[0]!) ? Number(parts.at(-1)) + 2 : 0)
  }
  return words
}
