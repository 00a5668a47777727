import t from 'tap'
import { hostPattern } from '../../src/base/address.ts'
import { readDiscovered, readJoinResponse, readJoinRequest } from '../../src/net/discovery/responses.ts'

t.test('what others may call their host: names and addresses, or nothing yet', async t => {
  for (const host of ['', 'a', 'broker-1.example.org', '10.0.0.1', 'fe80::1%eth0', 'a'.repeat(255)]) {
    t.match(host, hostPattern)
  }
  for (const host of ['a b', 'a\n', '\0', 'a\0b', 'a'.repeat(256)]) t.notMatch(host, hostPattern)
})

t.test('a host with a null byte is refused in whatever another broker sends: to connect to it throws', async t => {
  const readers = {
    discovered: (host: string) =>
      readDiscovered({ nodeName: 'n', directoryId: 'd', host, port: 1, endpoints: [] }).host,
    founder: (host: string) =>
      readDiscovered({
        nodeName: 'n',
        directoryId: 'd',
        host: 'h',
        port: 1,
        endpoints: [],
        clusterId: 'c',
        member: 1,
        nodeId: 1,
        founders: [{ member: 1, nodeId: 1, host, port: 1, nodeName: 'n', directoryId: 'd' }]
      }).founders[0]!.host,
    'peer of who joined': (host: string) => {
      const response = readJoinResponse({
        kind: 'joined',
        errorCode: 0,
        clusterId: 'c',
        nodeId: 1,
        member: 1,
        peers: [{ member: 1, nodeId: 1, host, port: 1 }]
      })
      return response.kind === 'registered' ? response.peers[0]!.host : undefined
    },
    'who joins': (host: string) =>
      readJoinRequest({
        name: 'n',
        directoryId: 'd',
        host: 'h',
        port: 1,
        raftHost: host,
        raftPort: 1,
        features: { min: 1, max: 1 }
      }).raftHost
  }
  for (const [name, read] of Object.entries(readers)) {
    t.equal(read('ab'), 'ab', name)
    t.throws(() => read('a\0b'), /host/i, name)
  }
})
